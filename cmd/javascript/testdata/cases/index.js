// Cases that must give the same result on Holdfast and on workerd. Each is a pair of a function and
// its expected result, and runs once in the Worker and once in an object. See cases_test.go.
import { cases as rpcCases, RpcRoom } from "./rpc.js";
import { cases as socketCases, serveSocket } from "./sockets.js";

const cases = { ...rpcCases, ...socketCases };

async function run(name, env, origin) {
  const [f, want] = cases[name], id = crypto.randomUUID();
  let got;
  try {
    got = await f({ room: env.Room.getByName(id), id, origin, self: env.Self });
  } catch (error) {
    got = `threw ${error}`;
  }
  return { got: JSON.stringify(got), want: JSON.stringify(want) };
}

export class Room extends RpcRoom {
  run(name, origin) {
    return run(name, this.env, origin);
  }

  fetch(request) {
    const url = new URL(request.url);
    if (url.pathname === "/outbound") return fetch(url.searchParams.get("to"), request);
    const [first, second] = Object.values(new WebSocketPair());
    if (url.pathname === "/first") {
      first.accept();
      first.onmessage = ({ data }) => first.send(`first ${data}`);
      return new Response(null, { status: 101, webSocket: second });
    }
    if (url.pathname === "/refuse") return new Response("no", { status: 403 });
    this.ctx.setWebSocketAutoResponse(new WebSocketRequestResponsePair("ping", "pong"));
    this.ctx.acceptWebSocket(second);
    second.send("hello");
    return new Response(null, { status: 101, webSocket: first });
  }

  webSocketMessage(socket, message) {
    if (message === "bye") return socket.close(4000, "done");
    if (message !== "when") return socket.send(message);
    const at = this.ctx.getWebSocketAutoResponseTimestamp(socket);
    socket.send(at === null ? "never" : `recent ${Math.abs(Date.now() - at.getTime()) < 600_000}`);
  }

  webSocketClose(socket, code) {
    this.note(`closed ${code}`);
  }
}

export default {
  async fetch(request, env, ctx) {
    const { pathname, origin, searchParams } = new URL(request.url), name = searchParams.get("name");
    switch (pathname) {
      case "/":
        return Response.json(Object.keys(cases));
      case "/worker":
        return Response.json(await run(name, env, origin));
      case "/object":
        return Response.json(await env.Room.getByName(crypto.randomUUID()).run(name, origin));
    }
    return serveSocket(request, env, ctx);
  },
};
