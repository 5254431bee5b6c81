// The built-ins as they were before any program ran. Everything below uses these, so that a program that replaces globals
// (as polyfills do) or adds to Object.prototype changes nothing here. Objects that are read by name have no prototype.

const {
	Array, ArrayBuffer, BigInt, DataView, Date, Error, JSON, Map, Math, Number, Object, Promise, Proxy, RangeError, Reflect, RegExp, Set,
	String, Symbol, SyntaxError, TypeError, Uint8Array, WeakMap, WeakRef, WeakSet, isNaN, parseInt,
} = globalThis;

const timeOrigin = Date.now();

// host has the functions in Go. It is given once, to install.
let host;

const nothing = Object.freeze({ __proto__: null });
const resolved = (value) => Promise.resolve(value);
const rejected = (reason) => Promise.reject(reason);
const ignore = () => {};

const isObject = (value) => (typeof value === 'object' && value !== null) || typeof value === 'function';
const isBytes = (value) => value instanceof ArrayBuffer || ArrayBuffer.isView(value);

// options returns a dictionary argument: an object, or one without properties.
function options(value, what) {
	if (value === undefined || value === null) return nothing;
	if (!isObject(value)) throw new TypeError(`Incorrect type for ${what}: expected an object.`);
	return value;
}

// demand throws the error of a call with too few arguments. A function that mentions `arguments` makes that object at each call, so
// those do without that fail for undefined anyway.
function demand(count, wanted, call) {
	if (count < wanted) {
		throw new TypeError(`Failed to execute '${call}': ${wanted} argument${wanted > 1 ? 's' : ''} required, but only ${count} present.`);
	}
}

// missing returns the error for what this version does not have.
const missing = (name) => new Error(`${name} is not available in Holdfast. See docs/javascript.md.`);

// text converts as WebIDL's USVString: lone surrogates become U+FFFD.
const text = (value) => `${value}`.toWellFormed();

// sealed marks instances that the prelude makes without the checks of a public constructor.
const internal = Symbol('internal');

// applyWebIDL makes a class look as WebIDL wants it: members enumerable, with a tag.
function applyWebIDL(Class, ...constants) {
	const { prototype, name } = Class;
	for (const key of Reflect.ownKeys(prototype)) {
		if (key === 'constructor' || typeof key === 'symbol') continue;
		Object.defineProperty(prototype, key, { __proto__: null, enumerable: true });
	}
	Object.defineProperty(prototype, Symbol.toStringTag, { __proto__: null, value: name, configurable: true });
	for (const names of constants) {
		for (const key of Object.keys(names)) {
			const constant = { __proto__: null, value: names[key], enumerable: true };
			Object.defineProperty(Class, key, constant);
			Object.defineProperty(prototype, key, constant);
		}
	}
	if (name !== 'DOMException') opaque(Class);
}

// finish calls applyWebIDL and defines the class as a global.
function finish(Class, ...constants) {
	applyWebIDL(Class, ...constants);
	hide(globalThis, Class.name, Class);
	return Class;
}

// opaque keeps instances of a class from being stored or sent as if they were empty objects.
const earlyClasses = []; // from before install
function opaque(Class) {
	if (host === undefined) earlyClasses.push(Class);
	else host.opaque(Class.prototype, Class.name);
}

// offer defines globals that are no classes.
function offer(values) {
	for (const name of Object.keys(values)) {
		Object.defineProperty(globalThis, name, { __proto__: null, value: values[name], writable: true, enumerable: true, configurable: true });
	}
}

// The parts that few programs need are compiled at the first use of one of their globals.
const parts = new Map();
function part(name) {
	let exports = parts.get(name);
	if (exports === undefined) {
		exports = host.part(name)(shared);
		parts.set(name, exports);
	}
	return exports;
}

// shared is what such a part sees of this one.
const shared = { __proto__: null };

function later(partName, names) {
	for (const name of names) {
		Object.defineProperty(globalThis, name, {
			__proto__: null,
			configurable: true,
			enumerable: false,
			get() {
				const value = part(partName)[name];
				hide(globalThis, name, value);
				return value;
			},
			set(value) { hide(globalThis, name, value); },
		});
	}
}
