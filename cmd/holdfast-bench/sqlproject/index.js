// A JavaScript version of the Go class in ../sqlnode, with only what the benchmarks use.
import { DurableObject } from "cloudflare:workers";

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

export default {
  fetch: (request, env) => env.RowStore.getByName(request.url.split("/").at(-2)).fetch(request),
};
