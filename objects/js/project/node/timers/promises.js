// node:timers/promises.
async function wait(delay, value, { signal } = {}) {
	try {
		await scheduler.wait(delay, { signal });
	} catch (cause) {
		if (!signal?.aborted) throw cause;
		throw Object.assign(new Error("The operation was aborted", { cause }), { name: "AbortError", code: "ABORT_ERR" });
	}
	return value;
}

module.exports = {
	setTimeout: wait,
	setImmediate: (value, options) => wait(0, value, options),
	async *setInterval(delay, value, options) {
		for (;;) yield await wait(delay, value, options);
	},
	scheduler: { wait: (delay, options) => wait(delay, undefined, options), yield: () => wait(0) },
};
