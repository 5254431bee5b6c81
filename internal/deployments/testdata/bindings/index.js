// Responds with the result or the exception of every case.
import assets from "./assets.js";
import cron, { scheduled } from "./cron.js";
import d1 from "./d1.js";
import kv from "./kv.js";
import limits from "./limits.js";
import services from "./services.js";

export { plain, Service } from "./services.js";

export default {
  scheduled,
  async fetch(request, env) {
    const results = {};
    const groups = {
      kv: kv(env.KV), d1: d1(env.DB), limit: limits(env.DB), services: services(env), assets: assets(env.ASSETS), cron: cron(env.RUNS),
    };
    for (const [group, cases] of Object.entries(groups)) {
      for (const [name, run] of Object.entries(cases)) {
        try {
          results[`${group}: ${name}`] = (await run()) ?? null;
        } catch (error) {
          results[`${group}: ${name}`] = `${error.name}: ${error.message}`;
        }
      }
    }
    return Response.json(results);
  },
};
