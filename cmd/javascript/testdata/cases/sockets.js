const upgrade = { headers: { Upgrade: "websocket" } };

// serveSocket is the Worker's side of the cases.
export async function serveSocket(request, env, ctx) {
  const url = new URL(request.url), room = env.Room.getByName(url.searchParams.get("id") ?? "none");
  switch (url.pathname) {
    case "/pass":
      return room.fetch(request);
    case "/pass-new":
      return room.fetch("http://room/", upgrade);
    case "/outbound":
      return fetch(`${url.origin}/echo`, request);
    case "/object-outbound":
      return room.fetch(`http://room/outbound?to=${url.origin}/echo`, request);
    case "/service":
      return env.Self.fetch(`http://self/${url.searchParams.get("to")}${url.search}`, request);
    case "/refuse":
      return new Response("no", { status: 403 });
  }
  const [server, client] = Object.values(new WebSocketPair());
  server.accept();
  server.binaryType = "arraybuffer";
  if (url.pathname === "/relay") {
    const { webSocket: upstream } = await room.fetch(request);
    upstream.accept();
    upstream.onmessage = ({ data }) => server.send(`<${data}>`);
    upstream.onclose = ({ code, reason }) => server.close(code, reason);
    server.onmessage = ({ data }) => upstream.send(data);
  } else {
    server.send("welcome");
    server.onmessage = ({ data }) => (data === "bye" ? server.close(4001, "served") : server.send(data));
    const closed = new Promise((resolve) => { server.onclose = resolve; });
    if (url.searchParams.has("id")) ctx.waitUntil(closed.then(({ code }) => room.note(`client left ${code}`)));
  }
  const protocol = request.headers.get("Sec-WebSocket-Protocol")?.split(", ").pop();
  return new Response(null, { status: 101, webSocket: client, headers: protocol ? { "Sec-WebSocket-Protocol": protocol } : {} });
}

// events collects the events of a socket until it has closed.
function events(socket) {
  const seen = [];
  socket.binaryType = "arraybuffer";
  socket.addEventListener("message", ({ data }) => seen.push(data.byteLength ?? data));
  socket.addEventListener("error", () => seen.push("error"));
  return new Promise((resolve) => socket.addEventListener("close", ({ code, reason }) => resolve([...seen, code, code === 1006 ? "" : reason])));
}

// talk accepts the socket of a response, sends the messages and "bye", and returns the events.
async function talk(response, ...messages) {
  const { webSocket: socket } = await response, seen = events(socket);
  socket.accept();
  for (const message of [...messages, "bye"]) socket.send(message);
  return seen;
}

const next = (socket) => new Promise((resolve) => socket.addEventListener("message", ({ data }) => resolve(data), { once: true }));

function thrown(f) {
  try {
    f();
  } catch (error) {
    return error.name;
  }
}

export const cases = {
  "a socket to an object": [({ room }) => talk(room.fetch("http://room/", upgrade), "a", new Uint8Array(3)), ["hello", "a", 3, 4000, "done"]],
  "many messages keep their order": [async ({ room }) => {
    const sent = Array.from({ length: 500 }, (_, i) => `${i}`);
    return (await talk(room.fetch("http://room/", upgrade), ...sent)).slice(1, -2).join() === sent.join();
  }, true],
  "an object refuses a socket": [async ({ room }) => {
    const response = await room.fetch("http://room/refuse", upgrade);
    return [response.status, response.webSocket, await response.text()];
  }, [403, null, "no"]],
  "an object sees the close code": [async ({ room }) => {
    const { webSocket: socket } = await room.fetch("http://room/", upgrade);
    socket.accept();
    socket.close(4002, "enough");
    return [socket.readyState, await room.notes(1)];
  }, [2, ["closed 4002"]]],
  "an object accepts end 0": [async ({ room }) => {
    const { webSocket: socket } = await room.fetch("http://room/first", upgrade);
    socket.accept();
    socket.send("a");
    return next(socket).finally(() => socket.close());
  }, "first a"],
  "the time of an automatic response": [
    ({ room }) => talk(room.fetch("http://room/", upgrade), "ping", "when").then((seen) => seen.sort()),
    [4000, "done", "hello", "pong", "recent true"],
  ],
  "the time of an automatic response to a client": [async ({ origin, id }) => {
    const { webSocket: socket } = await fetch(`${origin}/pass?id=${id}`, upgrade);
    socket.accept();
    const seen = [await next(socket)];
    for (const message of ["when", "ping", "when"]) {
      socket.send(message);
      seen.push(await next(socket));
    }
    socket.close();
    return seen;
  }, ["hello", "never", "pong", "recent true"]],

  "a Worker serves a socket": [({ origin }) => talk(fetch(`${origin}/echo`, upgrade), "a", new Uint8Array(70_000)), ["welcome", "a", 70_000, 4001, "served"]],
  "a Worker sees the close code": [async ({ origin, id, room }) => {
    const { webSocket: socket } = await fetch(`${origin}/echo?id=${id}`, upgrade);
    socket.accept();
    socket.close(4003);
    return room.notes(1);
  }, ["client left 4003"]],
  "a Worker passes on a socket that it has asked for": [({ origin, id }) => talk(fetch(`${origin}/pass-new?id=${id}`, upgrade), "a"), ["hello", "a", 4000, "done"]],
  "a Worker relays to an object": [({ origin, id }) => talk(fetch(`${origin}/relay?id=${id}`, upgrade), "a"), ["<hello>", "<a>", 4000, "done"]],
  "a Worker returns an outbound socket": [({ origin }) => talk(fetch(`${origin}/outbound`, upgrade), "a"), ["welcome", "a", 4001, "served"]],
  "an object returns an outbound socket": [
    ({ origin, id }) => talk(fetch(`${origin}/object-outbound?id=${id}`, upgrade), "a"), ["welcome", "a", 4001, "served"],
  ],
  "sockets to a service": [
    ({ self, id }) => Promise.all(["echo", "pass"].map((path) => talk(self.fetch(`http://self/${path}?id=${id}`, upgrade), "a"))),
    [["welcome", "a", 4001, "served"], ["hello", "a", 4000, "done"]],
  ],
  "a Worker returns the sockets of a service": [
    ({ origin, id }) => Promise.all(["echo", "pass"].map((path) => talk(fetch(`${origin}/service?to=${path}&id=${id}`, upgrade), "a"))),
    [["welcome", "a", 4001, "served"], ["hello", "a", 4000, "done"]],
  ],
  "a socket in response to a plain request": [async ({ origin }) => (await fetch(`${origin}/echo`)).status, 500],
  "a server refuses an upgrade": [async ({ origin }) => {
    const response = await fetch(`${origin}/refuse`, upgrade);
    return [response.status, response.webSocket, await response.text()];
  }, [403, null, "no"]],

  "new WebSocket": [async ({ origin }) => {
    const url = `${origin.replace("http", "ws")}/echo`, socket = new WebSocket(url, ["x", "y"]), seen = events(socket);
    const before = [socket.readyState, socket.url === url, thrown(() => socket.send("early")), thrown(() => socket.accept())];
    await new Promise((resolve) => socket.addEventListener("open", resolve));
    const open = [socket.readyState, socket.protocol];
    socket.send("a");
    socket.send("bye");
    return [before, open, await seen, socket.readyState];
  }, [[0, true, "TypeError", "TypeError"], [1, "y"], ["welcome", "a", 4001, "served"], 3]],
  "new WebSocket is refused": [({ origin }) => events(new WebSocket(`${origin.replace("http", "ws")}/refuse`)), ["error", 1006, ""]],
  "new WebSocket with invalid arguments": [
    () => [["ftp://a/"], ["not a URL"], ["ws://a/#b"], ["ws://a/", ["x", "x"]], ["ws://a/", "a b"]].map((args) => thrown(() => new WebSocket(...args))),
    Array(5).fill("SyntaxError"),
  ],

  "both ends of a pair": [async () => {
    const [a, b] = Object.values(new WebSocketPair()), seen = events(a);
    a.accept();
    a.send("early");
    b.accept();
    b.onmessage = ({ data }) => (data === "bye" ? b.close(4004, "pair") : b.send(`got ${data}`));
    a.send("bye");
    return seen;
  }, ["got early", 4004, "pair"]],
  "misuse of a pair": [() => {
    const [a] = Object.values(new WebSocketPair()), early = thrown(() => a.send("x"));
    a.accept();
    a.close();
    return [early, thrown(() => a.send("x"))];
  }, ["TypeError", "TypeError"]],
};
