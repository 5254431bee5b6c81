// The Colyseus version of docs/examples/gameloop. It keeps its state only in memory.
import { Room, Server } from "@colyseus/core";
import { schema } from "@colyseus/schema";
import { WebSocketTransport } from "@colyseus/ws-transport";

const fieldSize = 1000;
const clamp = (n) => Math.max(-1, Math.min(n | 0, 1));

const Player = schema({ x: "uint16", y: "uint16", dx: "int8", dy: "int8", seq: "uint32" });
const World = schema({ tick: "uint32", players: { map: Player } });

class GameRoom extends Room {
  maxClients = 4;

  onCreate() {
    this.state = new World({ tick: 0 });
    this.onMessage("move", (client, input) => {
      const player = this.state.players.get(client.sessionId);
      player.dx = clamp(input.dx);
      player.dy = clamp(input.dy);
      player.seq = input.seq;
    });
    // Send the patch with each tick. A separate patch timer would cost more, and add jitter.
    this.setSimulationInterval(() => this.tick(), 50);
    this.patchRate = null;
  }

  tick() {
    this.state.tick++;
    this.state.players.forEach((p) => {
      p.x = (p.x + p.dx + fieldSize) % fieldSize;
      p.y = (p.y + p.dy + fieldSize) % fieldSize;
    });
    this.broadcastPatch();
  }

  onJoin(client) {
    this.state.players.set(client.sessionId, new Player({ x: 0, y: 0, dx: 0, dy: 0, seq: 0 }));
  }

  onLeave(client) {
    this.state.players.delete(client.sessionId);
  }
}

const transport = new WebSocketTransport();
const server = new Server({ transport, greet: false });
server.define("game", GameRoom);
await server.listen(0, "127.0.0.1");
console.log(`clients 127.0.0.1:${transport.server.address().port}`);
