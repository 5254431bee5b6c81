// The scheduled handlers, by cron expression. Each stores what it sees, and its case reads that later.
const handlers = {
  "1 0 * * *": ["controller", (record, controller) =>
    record([controller.cron, controller.scheduledTime, typeof controller.noRetry, controller.noRetry() === undefined])],
  "2 0 * * *": ["controller is read-only", async (record, controller) => {
    for (const name of ["cron", "scheduledTime"]) await record(Reflect.set(controller, name, 1));
    await record([Object.keys(controller).sort(), controller.constructor.name]);
  }],
  "3 0 * * *": ["arguments", (record, controller, env, ctx, self, count) =>
    record([count, typeof self.fetch, typeof env.DB.prepare, typeof ctx.waitUntil, ctx.props])],
  "4 0 * * *": ["bindings", async (record, controller, env) =>
    record([await env.SERVICE.add(1, 2), await env.DB.prepare("SELECT 1 AS n").first("n")])],
  "5 0 * * *": ["waitUntil", async (record, controller, env, ctx) => {
    ctx.waitUntil(scheduler.wait(50).then(async () => {
      await record("outer");
      ctx.waitUntil(scheduler.wait(50).then(() => record("inner")));
    }));
    return "ignored";
  }],
  "6 0 * * *": ["waitUntil rejects", (record, controller, env, ctx) => {
    ctx.waitUntil(Promise.reject(new Error("rejected")));
    ctx.waitUntil(scheduler.wait(50).then(() => record("continued")));
  }],
  "7 0 * * *": ["handler throws", (record, controller, env, ctx) => {
    ctx.waitUntil(scheduler.wait(50).then(() => record("continued")));
    throw new Error("thrown");
  }],
  "8 0 * * *": ["handler rejects", async (record, controller, env, ctx) => {
    await record("kept");
    ctx.waitUntil(scheduler.wait(50).then(() => record("continued")));
    throw new Error("thrown");
  }],
};

export function scheduled(controller, env, ctx) {
  const [name, handler] = handlers[controller.cron];
  const record = async (value) => env.RUNS.put(name, JSON.stringify([...await env.RUNS.get(name, "json") ?? [], value]));
  return handler(record, controller, env, ctx, this, arguments.length);
}

export default (RUNS) => Object.fromEntries(Object.values(handlers).map(([name]) => [name, () => RUNS.get(name, "json")]));
