// Generates calls with arguments of every type, to compare conversions and the types of errors.
const values = {
  undefined: undefined, null: null, true: true, 0: 0, "-1": -1, 1.5: 1.5, NaN: NaN, "''": "", "'7'": "7", "{}": {}, "[]": [], "['a']": ["a"],
};

const generate = (calls) => Object.fromEntries(Object.entries(calls).map(([call, f]) =>
  [call, Object.fromEntries(Object.entries(values).map(([name, value]) => [`x = ${name}`, () => f(value)]))]));

function accepted() {
  const [socket, peer] = Object.values(new WebSocketPair());
  socket.accept();
  peer.accept();
  return socket;
}

export const workerArguments = ({ ROOM, KV, DB }) => generate({
  "new Response(x)": (x) => new Response(x).text(),
  "new Response('', x)": (x) => new Response("", x).status,
  "new Response('', {status: x})": (x) => new Response("", { status: x }).status,
  "new Response('', {statusText: x})": (x) => new Response("", { statusText: x }).statusText,
  "new Response('', {headers: x})": (x) => [...new Response("", { headers: x }).headers],
  "Response.json(x)": (x) => Response.json(x).text(),
  "new Request(url, {method: x})": (x) => new Request("http://a/", { method: x }).method,
  "new Request(url, {body: x})": (x) => new Request("http://a/", { method: "POST", body: x }).text(),
  "new Headers(x)": (x) => [...new Headers(x)],
  "new Headers({a: x})": (x) => [...new Headers({ a: x })],
  "new URLSearchParams(x)": (x) => `${new URLSearchParams(x)}`,
  "new URL(x, base)": (x) => new URL(x, "http://a/").href,
  "new Blob([x])": (x) => new Blob([x]).text(),
  "encode(x)": (x) => new TextEncoder().encode(x),
  "decode(x)": (x) => new TextDecoder().decode(x),
  "btoa(x)": (x) => btoa(x),
  "clearTimeout(x)": (x) => clearTimeout(x),
  "AbortSignal.abort(x)": (x) => AbortSignal.abort(x).reason,
  "socket.send(x)": (x) => accepted().send(x),
  "socket.close(x)": (x) => accepted().close(x),
  "socket.close(1000, x)": (x) => accepted().close(1000, x),
  "idFromName(x)": (x) => ROOM.idFromName(x).name,
  "idFromString(x)": (x) => ROOM.idFromString(x),
  "namespace.get(x)": (x) => ROOM.get(x),
  "KV.put(key, x)": (x) => KV.put("k", x).then(() => KV.get("k")),
  "KV.put(key, '', {metadata: x})": (x) => KV.put("k", "", { metadata: x }).then(() => KV.getWithMetadata("k")),
  "KV.get(x)": (x) => KV.get(x),
  "D1 bind(x)": (x) => DB.prepare("SELECT ?1, typeof(?1)").bind(x).raw(),
});

export const objectArguments = (ctx, { storage } = ctx) => generate({
  "storage.get(x)": (x) => storage.get(x),
  "storage.put(x, 1)": (x) => storage.put(x, 1).then(() => storage.list()).finally(() => storage.deleteAll()),
  "storage.put(key, x)": (x) => storage.put("k", x).then(() => storage.get("k")).finally(() => storage.deleteAll()),
  "storage.delete(x)": (x) => storage.delete(x),
  "storage.list({limit: x})": (x) => storage.list({ limit: x }),
  "storage.list({prefix: x})": (x) => storage.list({ prefix: x }),
  "storage.kv.get(x)": (x) => storage.kv.get(x),
  "storage.setAlarm(x)": (x) => storage.setAlarm(x).then(() => storage.deleteAlarm()),
  "sql.exec(query, x)": (x) => [...storage.sql.exec("SELECT ?1, typeof(?1)", x).raw()],
  "getWebSockets(x)": (x) => ctx.getWebSockets(x),
  "acceptWebSocket(socket, x)": (x) => tagsOf(ctx, x),
  "acceptWebSocket(socket, [x])": (x) => tagsOf(ctx, [x]),
  "serializeAttachment(x)": (x) => {
    const socket = accepted();
    socket.serializeAttachment(x);
    return socket.deserializeAttachment();
  },
});

export function tagsOf(ctx, tags) {
  const socket = new WebSocketPair()[1];
  ctx.acceptWebSocket(socket, tags);
  return ctx.getTags(socket);
}
