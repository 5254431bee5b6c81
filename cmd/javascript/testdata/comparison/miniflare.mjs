// Prints the observations on workerd, with the bindings of Miniflare. Its argument is a directory in
// which Miniflare is installed. See `make compare-workerd`.
import { createRequire } from "node:module";
import { resolve } from "node:path";

const { Miniflare, convertV4MiniflareOptions } = createRequire(resolve(process.argv[2], "index.js"))("miniflare");
const miniflare = new Miniflare(convertV4MiniflareOptions({
  name: "comparison",
  modulesRoot: import.meta.dirname,
  modules: ["index.js", "observe.js", "members.js", "node.js", "web.js", "intl.js", "objects.js", "arguments.js", "programs.js"]
    .map((file) => ({ type: "ESModule", path: resolve(import.meta.dirname, file) })),
  compatibilityDate: "2026-12-01",
  cf: false,
  handleStructuredLogs() {},
  durableObjects: { ROOM: { className: "Room", useSQLite: true } },
  kvNamespaces: ["KV"],
  d1Databases: ["DB"],
  assets: {
    directory: resolve(import.meta.dirname, "public"), binding: "ASSETS",
    routerConfig: { has_user_worker: true, invoke_user_worker_ahead_of_assets: true },
  },
  serviceBindings: { SERVICE: { name: "comparison", entrypoint: "Service" } },
  bindings: { TEXT: "text", TABLE: { a: 1 } },
}));
try {
  const response = await fetch(await miniflare.ready);
  if (!response.ok) throw new Error(await response.text());
  const lines = Object.entries(await response.json()).map(([group, seen]) => `${JSON.stringify(group)}: ${JSON.stringify(seen)}`);
  console.log(`{\n${lines.join(",\n")}\n}`);
} finally {
  await miniflare.dispose();
}
