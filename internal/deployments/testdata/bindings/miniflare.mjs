// Prints the results of the cases on Miniflare. Its argument is a directory in which Miniflare is
// installed. See `make bindings-miniflare`.
import { createRequire } from "node:module";
import { resolve } from "node:path";

const { Miniflare, convertV4MiniflareOptions } = createRequire(resolve(process.argv[2], "index.js"))("miniflare");
const miniflare = new Miniflare(convertV4MiniflareOptions({
  name: "cases",
  modulesRoot: import.meta.dirname,
  modules: ["index.js", "kv.js", "d1.js", "limits.js", "services.js", "assets.js", "cron.js"]
    .map((file) => ({ type: "ESModule", path: resolve(import.meta.dirname, file) })),
  compatibilityDate: "2026-12-01",
  cf: false,
  kvNamespaces: ["KV", "RUNS"],
  unsafeTriggerHandlers: true,
  d1Databases: ["DB"],
  assets: { directory: resolve(import.meta.dirname, "public"), binding: "ASSETS", routerConfig: { has_user_worker: true } },
  serviceBindings: {
    SERVICE: { name: "cases", entrypoint: "Service", props: { caller: "cases" } },
    PLAIN: { name: "cases", entrypoint: "plain" },
  },
}));
try {
  // The times are those at which the test's virtual clock reaches the triggers.
  for (let minute = 1; minute <= 8; minute++) {
    const query = new URLSearchParams({ cron: `${minute} 0 * * *`, time: Date.UTC(2000, 0, 1, 0, minute) });
    await (await miniflare.dispatchFetch(`http://localhost/cdn-cgi/local/scheduled?${query}`)).text();
  }
  const results = await (await miniflare.dispatchFetch("http://cases/")).json();
  console.log(`{\n${Object.entries(results).map(([name, result]) => `  "${name}": ${JSON.stringify(result)}`).join(",\n")}\n}`);
} finally {
  await miniflare.dispose();
}
