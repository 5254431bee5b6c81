// Responds with what a program can observe of its runtime, as groups of named texts. See
// comparison_test.go.
import * as workers from "cloudflare:workers";
import { workerArguments } from "./arguments.js";
import intl from "./intl.js";
import { ofHandle, ofNamespace } from "./members.js";
import node from "./node.js";
import { inWorker } from "./objects.js";
import { run } from "./observe.js";
import { runPrograms } from "./programs.js";
import web, { serve } from "./web.js";

export { Room } from "./objects.js";

export class Service extends workers.WorkerEntrypoint {
  fetch(request) {
    return serve(request);
  }

  echo(value) {
    return value;
  }
}

async function runAll(groups) {
  const seen = {};
  for (const [name, probes] of Object.entries(groups)) seen[name] = await run(probes);
  return seen;
}

export default {
  async fetch(request, env, ctx) {
    if (new URL(request.url).pathname !== "/") return serve(request);
    const id = env.ROOM.idFromName("a");
    const handles = {
      env, ctx, request, "request.cf": request.cf, "ctx.exports": ctx.exports, namespace: env.ROOM, id, stub: env.ROOM.get(id),
      service: env.SERVICE, assets: env.ASSETS, KV: env.KV, D1: env.DB, "D1 statement": env.DB.prepare("SELECT 1"),
      "D1 session": env.DB.withSession(), "D1 meta": (await env.DB.prepare("SELECT 1").run()).meta, pair: new WebSocketPair(),
      "headers iterator": new Headers().keys(), key: await crypto.subtle.generateKey({ name: "HMAC", hash: "SHA-256" }, true, ["sign"]),
    };
    return Response.json({
      ...await ofNamespace("globalThis", globalThis, ""),
      ...await ofNamespace("Intl", Intl),
      "cloudflare:workers": (await ofNamespace("exports", workers)).exports,
      ...node(),
      ...Object.fromEntries(Object.entries(handles).map(([name, value]) => [`the ${name}`, ofHandle(value)])),
      ...await runAll({ ...web(request, env), ...intl, ...inWorker(env, ctx), ...workerArguments(env) }),
      ...await env.ROOM.getByName("observer").observe(),
      ...await runPrograms(env, new URL(request.url).origin),
    });
  },
};
