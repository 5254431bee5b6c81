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

module.exports = {
	Channel, channel,
	hasSubscribers: (name) => channel(name).hasSubscribers,
	subscribe: (name, listener) => channel(name).subscribe(listener),
	unsubscribe: (name, listener) => channel(name).unsubscribe(listener),
};
