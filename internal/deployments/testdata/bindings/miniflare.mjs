// Prints the results of the cases on Miniflare. Its argument is a directory in which Miniflare is
// installed. See `make bindings-miniflare`.
import { createRequire } from "node:module";
import { resolve } from "node:path";

const { Miniflare, convertV4MiniflareOptions } = createRequire(resolve(process.argv[2], "index.js"))("miniflare");
const miniflare = new Miniflare(convertV4MiniflareOptions({
  name: "cases",
  modulesRoot: import.meta.dirname,
  modules: ["index.js", "kv.js", "d1.js", "limits.js", "services.js", "assets.js"]
    .map((file) => ({ type: "ESModule", path: resolve(import.meta.dirname, file) })),
  compatibilityDate: "2026-12-01",
  cf: false,
  kvNamespaces: ["KV"],
  d1Databases: ["DB"],
  assets: { directory: resolve(import.meta.dirname, "public"), binding: "ASSETS", routerConfig: { has_user_worker: true } },
  serviceBindings: {
    SERVICE: { name: "cases", entrypoint: "Service", props: { caller: "cases" } },
    PLAIN: { name: "cases", entrypoint: "plain" },
  },
}));
try {
  const results = await (await miniflare.dispatchFetch("http://cases/")).json();
  console.log(`{\n${Object.entries(results).map(([name, result]) => `  "${name}": ${JSON.stringify(result)}`).join(",\n")}\n}`);
} finally {
  await miniflare.dispose();
}
