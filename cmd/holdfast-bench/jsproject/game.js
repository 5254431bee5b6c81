// The JavaScript version of docs/examples/gameloop.
import { DurableObject } from "cloudflare:workers";

const fieldSize = 1000;
const clamp = (n) => Math.max(-1, Math.min(n | 0, 1));
const isOpen = (socket) => socket.readyState === WebSocket.OPEN;

export class JSRoom extends DurableObject {
  constructor(ctx, env) {
    super(ctx, env);
    this.world = ctx.storage.kv.get("world") ?? { tick: 0, players: {} };
    this.updateTicker();
  }

  updateTicker() {
    this.sockets = this.ctx.getWebSockets().filter(isOpen);
    if (this.sockets.length > 0) {
      this.ticker ??= setInterval(() => this.tick(), 50);
    } else {
      clearInterval(this.ticker);
      this.ticker = undefined;
    }
  }

  tick() {
    this.step();
    const data = JSON.stringify(this.world);
    for (const socket of this.sockets) socket.send(data);
    // Save in a later turn, because the messages of a turn wait until its writes have committed.
    if (this.world.tick % 20 === 0) setTimeout(() => this.save());
  }

  beforeDeactivate(reason) {
    this.save();
  }

  save() {
    this.ctx.storage.kv.put("world", this.world);
  }

  step() {
    this.world.tick++;
    for (const p of Object.values(this.world.players)) {
      p.x = (p.x + p.dx + fieldSize) % fieldSize;
      p.y = (p.y + p.dy + fieldSize) % fieldSize;
    }
  }

  fetch(request) {
    const name = new URL(request.url).searchParams.get("player");
    const [client, server] = Object.values(new WebSocketPair());
    this.ctx.acceptWebSocket(server, [name]);
    this.world.players[name] ??= { x: 0, y: 0, dx: 0, dy: 0, seq: 0 };
    this.save();
    this.updateTicker();
    return new Response(null, { status: 101, webSocket: client });
  }

  webSocketMessage(socket, message) {
    const input = JSON.parse(message);
    const player = this.world.players[this.ctx.getTags(socket)[0]];
    player.dx = clamp(input.dx);
    player.dy = clamp(input.dy);
    player.seq = input.seq;
  }

  webSocketClose(socket) {
    const [name] = this.ctx.getTags(socket);
    if (!this.ctx.getWebSockets(name).some(isOpen)) delete this.world.players[name];
    this.save();
    this.updateTicker();
  }
}
