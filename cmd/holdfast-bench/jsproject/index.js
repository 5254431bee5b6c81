// JavaScript versions of Counter, ChatRoom and the RowStore of ../node, with only what the benchmarks use.
import { DurableObject } from "cloudflare:workers";

export class Counter extends DurableObject {
  async fetch() {
    this.value ??= await this.ctx.storage.get("value") ?? 0;
    await this.ctx.storage.put("value", ++this.value);
    return Response.json({ value: this.value });
  }
}

export class ChatRoom extends DurableObject {
  async fetch() {
    const [client, server] = Object.values(new WebSocketPair());
    this.ctx.acceptWebSocket(server);
    return new Response(null, { status: 101, webSocket: client });
  }

  async webSocketMessage(_, text) {
    const number = (await this.ctx.storage.get("number") ?? 0) + 1;
    const message = JSON.stringify({ ...JSON.parse(text), id: crypto.randomUUID(), timestamp: Date.now() });
    await this.ctx.storage.put({ number, [`message-${number}`]: message });
    for (const socket of this.ctx.getWebSockets()) socket.send(message);
  }
}

const text = "0123456789".repeat(10);

export class RowStore extends DurableObject {
  fetch({ url }) {
    const { sql } = this.ctx.storage;
    if (url.endsWith("/select")) return new Response(sql.exec("SELECT text FROM rows WHERE id = 1").one().text);
    if (url.endsWith("/insert")) sql.exec("INSERT INTO rows (text) VALUES (?)", text);
    else sql.exec("CREATE TABLE IF NOT EXISTS rows (id INTEGER PRIMARY KEY, text TEXT); REPLACE INTO rows VALUES (1, ?)", text);
    return new Response("");
  }
}

// Words is a CPU-bound class. It exercises arithmetic, strings, a Map and sorting.
export class Words extends DurableObject {
  fetch() {
    const counts = new Map();
    for (let i = 0, x = 1; i < 50000; i++) {
      x = (x * 75 + 74) % 65537;
      const word = "w" + (x % 2000);
      counts.set(word, (counts.get(word) ?? 0) + 1);
    }
    return Response.json([...counts].sort((a, b) => b[1] - a[1])[0]);
  }
}

export class Hog extends DurableObject {
  fetch() { for (;;); }
}

export default {
  fetch(request, env) {
    const [, binding, name] = new URL(request.url).pathname.split("/");
    return env[binding].getByName(name).fetch(request);
  },
};
