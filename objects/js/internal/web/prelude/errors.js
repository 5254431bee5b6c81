// Error formatting, and language features that QuickJS lacks.

const framesOf = (error) => (typeof error.stack === 'string' ? error.stack.replace(/^(?! {4}at ).*\n?/gm, '') : '');

const titleOf = (error) => {
	const { name, message } = error;
	if (name === undefined) return message === undefined ? 'Error' : `${message}`;
	return message ? `${name}: ${message}` : `${name}`;
};

// defineHidden defines a writable, configurable, non-enumerable property, like a built-in method.
function defineHidden(object, name, value) {
	globalThis.Object.defineProperty(object, name, { __proto__: null, value, writable: true, configurable: true, enumerable: false });
}

for (const name of ['dispose', 'asyncDispose']) {
	if (!globalThis.Symbol[name]) {
		globalThis.Object.defineProperty(globalThis.Symbol, name, { __proto__: null, value: globalThis.Symbol(`Symbol.${name}`) });
	}
}
if (!globalThis.Array.fromAsync) {
	defineHidden(globalThis.Array, 'fromAsync', async function fromAsync(items, map, self) {
		const result = typeof this === 'function' ? new this() : [];
		let i = 0;
		const source = items[Symbol.asyncIterator] || items[Symbol.iterator] ? items : Array.from(items);
		for await (const item of source) {
			result[i] = map ? await map.call(self, item, i) : item;
			i++;
		}
		result.length = i;
		return result;
	});
}
