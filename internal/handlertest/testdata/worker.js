// Routes /run/NAME/PATH to the interpreter object of that name.
export * from "./interpreter.js";

export default {
  async fetch(request, env) {
    const url = new URL(request.url);
    const [, , name, path] = url.pathname.split("/");
    const stub = env.Interpreter.getByName(name);
    if (path === "rpc") return new Response(await stub.execute(await request.json()));
    return stub.fetch(`${url.origin}/${path}${url.search}`, request);
  },
};
