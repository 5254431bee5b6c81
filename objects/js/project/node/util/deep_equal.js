// The deep comparison of node:assert and node:util.
const tagOf = (value) => Object.prototype.toString.call(value);
const keysOf = (value) => Reflect.ownKeys(value).filter((key) => Object.prototype.propertyIsEnumerable.call(value, key));

// contentOf returns the state of an object that is not in its enumerable properties.
function contentOf(value) {
	if (value instanceof Error) return [value.name, value.message, value.cause];
	if (value instanceof RegExp || value instanceof URL) return [`${value}`];
	if (value instanceof ArrayBuffer) return [new Uint8Array(value)];
	if (value instanceof DataView) return [new Uint8Array(value.buffer, value.byteOffset, value.byteLength)];
	if (Array.isArray(value)) return [value.length];
	return [Date, Number, String, Boolean, BigInt, Symbol].some((Class) => value instanceof Class) ? [value.valueOf()] : [];
}

// path holds the pairs of objects whose comparison is in progress, to end cycles.
function deepEqual(a, b, strict, path = []) {
	if (Object.is(a, b)) return true;
	const [aIsObject, bIsObject] = [a, b].map((value) => typeof value === "object" && value !== null);
	if (!aIsObject || !bIsObject) return !strict && !aIsObject && !bIsObject && a == b;
	if (tagOf(a) !== tagOf(b) || (strict && Object.getPrototypeOf(a) !== Object.getPrototypeOf(b))) return false;
	if (path.some(([x, y]) => x === a && y === b)) return true;
	const equal = (x, y) => deepEqual(x, y, strict, [...path, [a, b]]);
	if (a instanceof Map || a instanceof Set) {
		const unmatched = [...b];
		const match = (entry) => {
			const i = unmatched.findIndex((other) => equal(entry, other));
			return i >= 0 && unmatched.splice(i, 1);
		};
		if (a.size !== b.size || ![...a].every(match)) return false;
	}
	const [keys, content] = [keysOf(a), contentOf(b)];
	return contentOf(a).every((part, i) => equal(part, content[i])) && keys.length === keysOf(b).length &&
		keys.every((key) => Object.hasOwn(b, key) && equal(a[key], b[key]));
}

module.exports = deepEqual;
