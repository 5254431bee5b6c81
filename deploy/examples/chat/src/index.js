import { DurableObject } from "cloudflare:workers";

const HISTORY = 100; // messages that a room keeps
const MAX_TEXT = 1000;
const MAX_NAME = 32;

// Keys sort lexicographically, so numbers are zero-padded.
const keyOf = (number) => `message:${String(number).padStart(12, "0")}`;

// A room keeps nothing in memory: it may hibernate, or move to another node, between any two messages.
export class Room extends DurableObject {
  async fetch(request) {
    const query = new URL(request.url).searchParams;
    const [client, server] = Object.values(new WebSocketPair());
    this.ctx.acceptWebSocket(server);
    server.serializeAttachment({ name: (query.get("name") || "anonymous").slice(0, MAX_NAME) });

    // A reconnecting client passes the number of the last message it received.
    const missed = await this.ctx.storage.list({ prefix: "message:", startAfter: keyOf(Number(query.get("after")) || 0) });
    for (const message of missed.values()) server.send(message);
    return new Response(null, { status: 101, webSocket: client });
  }

  async webSocketMessage(socket, text) {
    if (typeof text !== "string" || text.length > MAX_TEXT) {
      socket.close(1008, `A message is a text of at most ${MAX_TEXT} characters.`);
      return;
    }
    const number = ((await this.ctx.storage.get("count")) ?? 0) + 1;
    const message = JSON.stringify({ number, name: socket.deserializeAttachment().name, text });
    await this.ctx.storage.put({ count: number, [keyOf(number)]: message });
    if (number > HISTORY) await this.ctx.storage.delete(keyOf(number - HISTORY));

    // The output gate holds these messages until the writes above have committed.
    for (const member of this.ctx.getWebSockets()) {
      if (member.readyState === WebSocket.OPEN) member.send(message); // the list includes closing sockets
    }
  }
}

export default {
  fetch(request, env) {
    const room = new URL(request.url).pathname.match(/^\/rooms\/([\w-]{1,64})$/)?.[1];
    if (!room) return new Response("Rooms are at /rooms/NAME.\n", { status: 404 });
    if (request.headers.get("Upgrade") !== "websocket") return new Response("Connect with a WebSocket.\n", { status: 426 });
    return env.ROOMS.getByName(room).fetch(request);
  },
};
