// Helpers for WebIDL conversions, global definitions and lazy modules.
//
// The built-ins are captured before user code runs, so replacing a global does not affect the
// prelude. Objects used as dictionaries have no prototype, so additions to Object.prototype do not
// affect it either.

const {
	Array, ArrayBuffer, BigInt, DataView, Date, Error, JSON, Map, Math, Number, Object, Promise, Proxy, RangeError, Reflect, RegExp, Set,
	String, Symbol, SyntaxError, TypeError, Uint8Array, WeakMap, WeakRef, WeakSet, isNaN, parseInt,
} = globalThis;

const timeOrigin = Date.now();

// The host functions, implemented in Go. Set once by install.
let host;

const emptyDictionary = Object.freeze({ __proto__: null });
const resolved = (value) => Promise.resolve(value);
const rejected = (reason) => Promise.reject(reason);
const noop = () => {};

const isObject = (value) => (typeof value === 'object' && value !== null) || typeof value === 'function';
const isBytes = (value) => value instanceof ArrayBuffer || ArrayBuffer.isView(value);

// toDictionary converts to a WebIDL dictionary: undefined and null become an empty object.
function toDictionary(value, what) {
	if (value === undefined || value === null) return emptyDictionary;
	if (!isObject(value)) throw new TypeError(`Incorrect type for ${what}: expected an object.`);
	return value;
}

// requireArguments throws if a call has too few arguments. Using `arguments` allocates on every
// call, so functions that reject undefined anyway skip this check.
function requireArguments(count, wanted, call) {
	if (count < wanted) {
		throw new TypeError(`Failed to execute '${call}': ${wanted} argument${wanted > 1 ? 's' : ''} required, but only ${count} present.`);
	}
}

// unsupportedError returns the error for an API that Holdfast does not implement.
const unsupportedError = (name) => new Error(`${name} is not available in Holdfast. See docs/reference/compatibility.md.`);

// defineUnavailable gives an object the functions or classes that it has on Cloudflare but not here, so that
// their use names them in its error. A symbol tells them from working ones in the comparison with workerd.
function defineUnavailable(object, owner, ...names) {
	for (const name of names) {
		const { [name]: fail } = { [name]: function () { throw unsupportedError(owner ? `${owner}.${name}` : name); } };
		fail[Symbol.for('holdfast.unavailable')] = true;
		Object.defineProperty(object, name, { __proto__: null, value: fail, writable: true, configurable: true, enumerable: object !== globalThis });
	}
	return object;
}

// toUSVString converts to a string and replaces lone surrogates with U+FFFD.
const toUSVString = (value) => `${value}`.toWellFormed();

// Passed as the first constructor argument by the prelude to skip the public constructor's checks.
const internal = Symbol('internal');

// applyWebIDL gives a class enumerable members, a toStringTag and constants, as WebIDL requires.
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
	if (name !== 'DOMException') markUncloneable(Class);
}

// defineInterface calls applyWebIDL and defines the class as a global.
function defineInterface(Class, ...constants) {
	applyWebIDL(Class, ...constants);
	defineHidden(globalThis, Class.name, Class);
	return Class;
}

// markUncloneable makes structured clone reject instances instead of copying them as empty objects.
const earlyClasses = []; // defined before host was set
function markUncloneable(Class) {
	if (host === undefined) earlyClasses.push(Class);
	else host.opaque(Class.prototype, Class.name);
}

// defineGlobals defines enumerable global functions and values.
function defineGlobals(values) {
	for (const name of Object.keys(values)) {
		Object.defineProperty(globalThis, name, { __proto__: null, value: values[name], writable: true, enumerable: true, configurable: true });
	}
}

// Rarely used APIs are lazy modules, loaded on first use.
const loadedModules = new Map();
function lazyModule(name) {
	let exports = loadedModules.get(name);
	if (exports === undefined) {
		exports = host.part(name)(shared);
		loadedModules.set(name, exports);
	}
	return exports;
}

// shared holds the accessors for private state, and the helpers that lazy modules use.
const shared = { __proto__: null };

function defineLazyGlobals(moduleName, names) {
	for (const name of names) {
		Object.defineProperty(globalThis, name, {
			__proto__: null,
			configurable: true,
			enumerable: false,
			get() {
				const value = lazyModule(moduleName)[name];
				defineHidden(globalThis, name, value);
				return value;
			},
			set(value) { defineHidden(globalThis, name, value); },
		});
	}
}
