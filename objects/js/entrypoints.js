// The Worker's events other than a client's request.
function entrypointFunctions() {
	// handle calls a handler of an exported object, or of a new instance of an exported class.
	function handle(exported, handler, event, env, ctx) {
		const worker = typeof exported === "function" ? new exported(ctx, env) : exported;
		if (typeof worker?.[handler] !== "function") throw new TypeError(`Handler does not export a ${handler}() function.`);
		return worker === exported ? worker[handler](event, env, ctx) : worker[handler](event);
	}

	return {
		// A run is never retried, so noRetry has nothing to do.
		scheduled: (module, cron, scheduledTime, env, ctx) => handle(module.default, "scheduled", { cron, scheduledTime, noRetry() {} }, env, ctx),
	};
}
