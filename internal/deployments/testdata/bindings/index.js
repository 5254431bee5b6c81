// Responds with the result or the exception of every case.
import d1 from "./d1.js";
import kv from "./kv.js";
import services from "./services.js";

export { plain, Service } from "./services.js";

export default {
  async fetch(request, env) {
    const results = {};
    for (const [group, cases] of Object.entries({ kv: kv(env.KV), d1: d1(env.DB), services: services(env) })) {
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
