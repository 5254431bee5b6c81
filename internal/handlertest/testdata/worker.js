// Routes /run/NAME/PATH to the interpreter object of that name.
export * from "./interpreter.js";

// A failure leaves the chunks that have arrived, like a broken stream.
async function execute(stub, job) {
  if (!job.steps.includes("stream")) return new Response(await stub.execute(job));
  let chunks = "";
  const { promise: disposed, resolve } = Promise.withResolvers(); // disposal follows the last call
  const write = Object.assign((chunk) => void (chunks += chunk), { [Symbol.dispose]: resolve });
  const [last] = await Promise.allSettled([stub.execute(job, { write }), disposed]);
  if (last.status === "rejected" && chunks === "") throw last.reason;
  return new Response(chunks + (last.value ?? ""));
}

async function relay(stub) {
  const { webSocket: upstream } = await stub.fetch("http://object/socket", { headers: { Upgrade: "websocket" } });
  const [client, server] = Object.values(new WebSocketPair());
  for (const [from, to] of [[server, upstream], [upstream, server]]) {
    from.accept();
    from.onmessage = ({ data }) => to.send(data);
    from.onclose = () => to.close();
  }
  return new Response(null, { status: 101, webSocket: client });
}

export default {
  async fetch(request, env) {
    const url = new URL(request.url);
    const [, , name, path] = url.pathname.split("/");
    const idempotencyKey = request.headers.get("Idempotency-Key");
    const stub = env.Interpreter.getByName(name, { idempotencyKey });
    if (path === "relay") return relay(stub);
    try {
      return await (path === "rpc" ? execute(stub, await request.json()) : stub.fetch(`${url.origin}/${path}${url.search}`, request));
    } catch (error) {
      if (!idempotencyKey || error.remote || error.durableObjectReset) throw error;
      return new Response(error.code ?? error.message, { status: error.code ? 409 : 504 });
    }
  },
};
