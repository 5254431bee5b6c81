// The project binds its own entrypoints.
import { WorkerEntrypoint } from "cloudflare:workers";

export class Service extends WorkerEntrypoint {
  own = () => "an instance property";
  calls = 0;

  async fetch(request) {
    const { pathname } = new URL(request.url);
    if (pathname === "/throw") throw new RangeError("thrown by fetch");
    if (pathname === "/echo") return new Response(request.body);
    if (pathname === "/empty") return new Response(null, { status: 204 });
    return Response.json([request.method, request.url, request.headers.get("x-a"), await request.text()], { status: 201, headers: { "x-b": "c" } });
  }

  add(a, b) { return a + b; }
  echo(value) { return value; }
  count() { return ++this.calls; }
  async fail() { throw new RangeError("thrown by a method"); }
  get answer() { return 42; }
  props() { return this.ctx.props; }
  stored(key) { return this.env.KV.get(key); }
  nest(depth) { return depth === 0 ? "bottom" : this.env.SERVICE.nest(depth - 1); }
}

export const plain = {
  fetch: (request, env, ctx) => new Response(`${typeof env.KV} ${typeof ctx.waitUntil}`),
  double: (n, env, ctx) => [2 * n, typeof env.KV, ctx.props],
};

export default ({ SERVICE, PLAIN }) => ({
  "fetch": async () => {
    const response = await SERVICE.fetch("https://any.example/path?q=1", { method: "PUT", body: "text", headers: { "x-a": "b" } });
    return [response.status, response.headers.get("x-b"), await response.json()];
  },
  "fetch with a request": async () => (await SERVICE.fetch(new Request("http://any/"))).json(),
  "fetch without a body": async () => (await SERVICE.fetch("http://any/empty")).status,
  "fetch streams": async () => {
    const { readable, writable } = new TransformStream(), writer = writable.getWriter();
    const reader = (await SERVICE.fetch("http://any/echo", { method: "POST", body: readable })).body.getReader();
    writer.write(new Uint8Array([1]));
    const { value } = await reader.read();
    writer.close();
    return [[...value], (await reader.read()).done];
  },
  "fetch throws": () => SERVICE.fetch("http://any/throw"),
  "method": () => SERVICE.add(1, 2),
  "structured clone": async () => [...await SERVICE.echo(new Map([[1, new Date(0)]]))],
  "response as a value": async () => (await SERVICE.echo(new Response("body"))).text(),
  "each call has its own instance": async () => [await SERVICE.count(), await SERVICE.count()],
  "exception": () => SERVICE.fail().catch((error) => [error.name, error.message, error.remote]),
  "getter": async () => await SERVICE.answer,
  "props": () => SERVICE.props(),
  "env": () => SERVICE.stored("json"),
  "nested": () => SERVICE.nest(10),
  "missing method": () => SERVICE.nothing(),
  "instance property": () => SERVICE.own().catch((error) => error.name),
  "env is private": async () => await SERVICE.env.then(() => "readable", (error) => error.name),
  "plain object": async () => [await (await PLAIN.fetch("http://any/")).text(), await PLAIN.double(2)],
  "plain object with two arguments": () => PLAIN.double(1, 2).catch((error) => error.name),
});
