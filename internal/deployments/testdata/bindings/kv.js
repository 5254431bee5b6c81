// The cases run in order, on one namespace.
const bytes = (buffer) => [...new Uint8Array(buffer)];
const names = ({ keys }) => keys.map((key) => key.name);
const year2037 = 2114380800;

export default (kv) => ({
  "missing key": async () => [await kv.get("none"), await kv.get("none", "json"), await kv.getWithMetadata("none")],
  "text": async () => [typeof await kv.put("text", "h\u00e9\n\u{1f600}"), await kv.get("text")],
  "empty value": async () => (await kv.put("empty", ""), [await kv.get("empty"), bytes(await kv.get("empty", "arrayBuffer"))]),
  "json": async () => (await kv.put("json", '{"a":[1]}'), [await kv.get("json", "json"), await kv.get("json", { type: "json", cacheTtl: 60 })]),
  "invalid json": () => kv.get("text", "json").catch((error) => error.name),
  "bytes": async () => (await kv.put("bytes", new Uint8Array([9, 0, 10, 255]).subarray(1)), bytes(await kv.get("bytes", "arrayBuffer"))),
  "streams": async () => (await kv.put("stream", new Response("flow").body), new Response(await kv.get("stream", "stream")).text()),
  "number as key and value": async () => (await kv.put(1, 2), kv.get("1")),
  "object as value": () => kv.put("k", { a: 1 }),
  "large value": async () => (await kv.put("large", "x".repeat(2 << 20)), (await kv.get("large")).length),
  "unknown type": () => kv.get("text", "blob"),
  "metadata": async () => (await kv.put("meta", "v", { metadata: { n: [1, "<"] } }), kv.getWithMetadata("meta")),
  "falsy metadata": async () => (await kv.put("zero", "v", { metadata: 0 }), (await kv.getWithMetadata("zero")).metadata),
  "put replaces metadata and expiration": async () => {
    await kv.put("again", "1", { metadata: "m", expirationTtl: 60 });
    await kv.put("again", "2");
    return [await kv.getWithMetadata("again"), await kv.list({ prefix: "again" })];
  },
  "large metadata": () => kv.put("k", "v", { metadata: "x".repeat(1023) }),
  "delete": async () => [typeof await kv.delete("text"), typeof await kv.delete("text"), await kv.get("text")],
  "several keys": async () => [...await kv.get(["meta", "none", "json"])],
  "several keys as json": async () => [...await kv.get(["json", "none"], "json")],
  "several keys with metadata": async () => [...await kv.getWithMetadata(["meta", "none", "json"])],
  "several keys as bytes": () => kv.get(["json"], "arrayBuffer"),
  "no keys": () => kv.get([]),
  "too many keys": () => kv.get(Array.from({ length: 101 }, (_, i) => `k${i}`)),
  "empty key": () => kv.get(""),
  "dot as key": () => kv.put(".", "v"),
  "dots as key": () => kv.delete(".."),
  "longest key": async () => (await kv.put("k".repeat(512), "v"), kv.get("k".repeat(512))),
  "long key in get": () => kv.get("\u00e9".repeat(257)),
  "long key in put": () => kv.put("k".repeat(513), "v"),
  "long key in delete": () => kv.delete("k".repeat(513)),
  "short ttl": () => kv.put("k", "v", { expirationTtl: 59 }),
  "zero ttl": () => kv.put("k", "v", { expirationTtl: 0 }),
  "past expiration": () => kv.put("k", "v", { expiration: 1000 }),
  "expiration in milliseconds": () => kv.put("k", "v", { expiration: year2037 * 1000 }),
  "failed puts store nothing": () => kv.get("k"),
  "ttl overrides expiration": async () => {
    await kv.put("ttl", "v", { expirationTtl: 600, expiration: year2037 });
    return Math.round(((await kv.list({ prefix: "ttl" })).keys[0].expiration - Date.now() / 1000) / 600);
  },
  "list": async () => {
    await kv.put("list/b", "v", { expiration: year2037, metadata: { a: 1 } });
    await kv.put("list/a", "v");
    return kv.list({ prefix: "list/" });
  },
  "list order": async () => {
    for (const key of ["\u{1f600}", "\uff5e", "a/b", "a", "B", "%", "10", "9"]) await kv.put(`order/${key}`, "");
    return names(await kv.list({ prefix: "order/" }));
  },
  "list pages": async () => {
    const pages = [];
    for (let page; !page?.list_complete; pages.push([names(page), page.list_complete, typeof page.cursor])) {
      page = await kv.list({ prefix: "order/", limit: 4, cursor: page?.cursor });
    }
    return pages;
  },
  "list without options": async () => [(await kv.list()).keys.length, (await kv.list({ prefix: null, cursor: null, limit: 0 })).keys.length],
  "list nothing": () => kv.list({ prefix: "order/_" }),
  "list too many": () => kv.list({ limit: 1001 }),
});
