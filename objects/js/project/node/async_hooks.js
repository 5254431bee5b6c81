// The subset of node:async_hooks that Cloudflare Workers support.
//
// A frame is an immutable Map from AsyncLocalStorage to store, or undefined. The runtime carries the
// current frame across await, then and timers.
import { defineUnavailable } from "holdfast:node";
import { currentFrame, swapFrame } from "holdfast:async-context";

// inFrame returns a function that calls f with frame as the current frame.
function inFrame(frame, f) {
	if (typeof f !== "function") return f;
	return function (...args) {
		const previous = swapFrame(frame);
		try {
			return f.apply(this, args);
		} finally {
			swapFrame(previous);
		}
	};
}

class AsyncLocalStorage {
	#fallback;

	constructor(options) {
		this.#fallback = options?.defaultValue;
		this.name = options?.name ?? "";
	}

	static bind(f) {
		return inFrame(currentFrame(), f);
	}

	static snapshot() {
		return inFrame(currentFrame(), (f, ...args) => f(...args));
	}

	getStore() {
		const frame = currentFrame();
		return frame?.has(this) ? frame.get(this) : this.#fallback;
	}

	run(store, f, ...args) {
		return inFrame(new Map(currentFrame()).set(this, store), f)(...args);
	}

	exit(f, ...args) {
		return this.run(undefined, f, ...args);
	}

	enterWith() {
		throw new Error("asyncLocalStorage.enterWith() is not implemented in Workers: use run().");
	}

	disable() {
		throw new Error("asyncLocalStorage.disable() is not implemented in Workers.");
	}
}

class AsyncResource {
	#frame = currentFrame();

	constructor(type) {
		this.type = type;
	}

	static bind(f) {
		return inFrame(currentFrame(), f);
	}

	bind(f) {
		return inFrame(this.#frame, f);
	}

	runInAsyncScope(f, self, ...args) {
		return inFrame(this.#frame, f).apply(self, args);
	}

	asyncId() {
		return 0;
	}

	triggerAsyncId() {
		return 0;
	}

	emitDestroy() {
		return this;
	}
}

module.exports = { AsyncLocalStorage, AsyncResource, executionAsyncId: () => 0, triggerAsyncId: () => 0 };
defineUnavailable(module.exports, "async_hooks", "createHook", "executionAsyncResource");
