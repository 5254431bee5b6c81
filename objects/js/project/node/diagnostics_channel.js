// node:diagnostics_channel: named publish/subscribe channels within one VM.
class Channel {
	#listeners = [];

	constructor(name) {
		this.name = name;
	}

	get hasSubscribers() {
		return this.#listeners.length > 0;
	}

	subscribe(listener) {
		this.#listeners = [...this.#listeners, listener];
	}

	unsubscribe(listener) {
		const before = this.#listeners.length;
		this.#listeners = this.#listeners.filter((l) => l !== listener);
		return this.#listeners.length < before;
	}

	publish(message) {
		for (const listener of this.#listeners) listener(message, this.name);
	}
}

const channels = new Map();

function channel(name) {
	if (!channels.has(name)) channels.set(name, new Channel(name));
	return channels.get(name);
}

const events = ["start", "end", "asyncStart", "asyncEnd", "error"];

class TracingChannel {
	constructor(name) {
		for (const event of events) this[event] = typeof name === "string" ? channel(`tracing:${name}:${event}`) : name[event];
	}

	get hasSubscribers() {
		return events.some((event) => this[event].hasSubscribers);
	}

	subscribe(listeners) {
		for (const event of events) if (listeners[event]) this[event].subscribe(listeners[event]);
	}

	unsubscribe(listeners) {
		return events.filter((event) => listeners[event] && !this[event].unsubscribe(listeners[event])).length === 0;
	}

	#fail(context, error) {
		context.error = error;
		this.error.publish(context);
	}

	#trace(context, f) {
		this.start.publish(context);
		try {
			return f();
		} catch (error) {
			this.#fail(context, error);
			throw error;
		} finally {
			this.end.publish(context);
		}
	}

	#settle(context, failed, outcome, f) {
		if (failed) this.#fail(context, outcome);
		else context.result = outcome;
		this.asyncStart.publish(context);
		try {
			return f();
		} finally {
			this.asyncEnd.publish(context);
		}
	}

	traceSync(f, context = {}, self, ...args) {
		return this.#trace(context, () => (context.result = f.apply(self, args)));
	}

	tracePromise(f, context = {}, self, ...args) {
		return Promise.resolve(this.#trace(context, () => f.apply(self, args))).then(
			(result) => this.#settle(context, false, result, () => result),
			(error) => this.#settle(context, true, error, () => Promise.reject(error)),
		);
	}

	traceCallback(f, position = -1, context = {}, self, ...args) {
		const callback = args.at(position);
		args.splice(position, 1, (...results) => this.#settle(context, !!results[0], results[0] || results[1], () => callback(...results)));
		return this.#trace(context, () => f.apply(self, args));
	}
}

module.exports = {
	Channel, channel,
	tracingChannel: (name) => new TracingChannel(name),
	hasSubscribers: (name) => channel(name).hasSubscribers,
	subscribe: (name, listener) => channel(name).subscribe(listener),
	unsubscribe: (name, listener) => channel(name).unsubscribe(listener),
};
