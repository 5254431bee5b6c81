// The Streams Standard (https://streams.spec.whatwg.org). The files of this directory are
// concatenated into one module.
//
// Each public class is a thin wrapper that validates arguments and keeps an internal object in a
// private field. The internal classes hold the state and never call a public method, so user code
// that patches a prototype cannot change how a stream behaves.
//
// This file has the promise, queue and WebIDL helpers, and the queuing strategies.

const { AbortController, ArrayBuffer, DataView, Math, Number, Object, Promise, RangeError, Reflect, Symbol, TypeError, Uint8Array } = globalThis;

// The helpers of the core module, set when this module is loaded.
let core;

// Passed as the first constructor argument to wrap an existing internal object.
const internal = Symbol('internal');

function requireInternal(key) {
	if (key !== internal) throw new TypeError('Illegal constructor');
}

const noop = () => {};
const then = Function.prototype.call.bind(Promise.prototype.then);
const resolved = Promise.resolve.bind(Promise);
const rejected = Promise.reject.bind(Promise);
const succeed = () => resolved();
const nextMicrotask = (callback) => then(resolved(), callback);
const markHandled = (promise) => then(promise, undefined, noop);

// attempt returns the result of callback as a promise, which is rejected if callback throws.
function attempt(callback) {
	try {
		return resolved(callback());
	} catch (error) {
		return rejected(error);
	}
}

// afterStart waits for the result of a start() callback. The extra promise is observable: it
// decides whether a stream has started by the time that other microtasks run.
const afterStart = (result, onStarted, onError) => then(new Promise((resolve) => resolve(result)), onStarted, onError);

// A Deferred is a promise that is settled from outside.
class Deferred {
	pending = true;
	promise;
	#resolve;
	#reject;

	constructor() {
		this.promise = new Promise((resolve, reject) => {
			this.#resolve = resolve;
			this.#reject = reject;
		});
	}

	resolve(value) {
		this.pending = false;
		this.#resolve(value);
	}

	reject(reason) {
		this.pending = false;
		this.#reject(reason);
	}
}

// A StatusPromise backs the `closed` and `ready` attributes. Its promise can be replaced after it
// has settled, and its rejection is never reported as unhandled.
class StatusPromise {
	#current = new Deferred();

	get promise() { return this.#current.promise; }
	reset() { this.#current = new Deferred(); }
	resolve() { this.#current.resolve(); }

	reject(reason) {
		if (!this.#current.pending) this.reset();
		markHandled(this.promise);
		this.#current.reject(reason);
	}
}

// A Queue is a FIFO queue with amortized constant-time operations.
class Queue {
	#items = [];
	#head = 0;

	get length() { return this.#items.length - this.#head; }
	get first() { return this.#items[this.#head]; }
	push(item) { this.#items.push(item); }

	shift() {
		const item = this.#items[this.#head];
		this.#items[this.#head++] = undefined;
		if (2 * this.#head >= this.#items.length) this.#items = this.removeAll();
		return item;
	}

	removeAll() {
		const items = this.#items.slice(this.#head);
		this.#items = [];
		this.#head = 0;
		return items;
	}
}

// A ChunkQueue is a queue that tracks the total size of its chunks.
class ChunkQueue {
	#entries = new Queue();
	totalSize = 0;

	get length() { return this.#entries.length; }
	get first() { return this.#entries.first.chunk; }

	push(chunk, size) {
		if (!(size >= 0 && size < Infinity)) throw new RangeError('The size of a chunk must be a finite, non-negative number.');
		this.#entries.push({ chunk, size });
		this.totalSize += size;
	}

	shift() {
		const { chunk, size } = this.#entries.shift();
		this.totalSize = Math.max(0, this.totalSize - size); // rounding can make the difference negative
		return chunk;
	}

	clear() {
		this.#entries.removeAll();
		this.totalSize = 0;
	}
}

// toUnderlying validates an underlying source, underlying sink or transformer.
function toUnderlying(value, what) {
	if (value === null) throw new TypeError(`Incorrect type for ${what}: expected an object.`);
	return core.toDictionary(value, what);
}

// methodOf returns object[name] bound to object, or undefined if there is no such method.
function methodOf(object, name) {
	const method = object[name];
	if (method === undefined) return undefined;
	if (typeof method !== 'function') throw new TypeError(`'${name}' must be a function.`);
	return (...args) => Reflect.apply(method, object, args);
}

// asyncMethodOf is like methodOf, but the function always returns a promise and never throws.
function asyncMethodOf(object, name) {
	const method = methodOf(object, name);
	return method && ((...args) => attempt(() => method(...args)));
}

// toCount converts to WebIDL's [EnforceRange] unsigned long long.
function toCount(value, what) {
	const count = Math.trunc(+value);
	if (!(count >= 0 && count <= Number.MAX_SAFE_INTEGER)) throw new TypeError(`${what} must be a non-negative integer.`);
	return count;
}

// A Strategy is a converted queuing strategy argument. The high water mark is validated separately
// because its default depends on the type of stream.
class Strategy {
	#highWaterMark;
	sizeOf; // undefined if every chunk counts as 1

	constructor(value) {
		const init = core.toDictionary(value, 'the queuing strategy');
		const { highWaterMark } = init;
		if (highWaterMark !== undefined) this.#highWaterMark = +highWaterMark;
		const { size } = init;
		if (size === undefined) return;
		if (typeof size !== 'function') throw new TypeError('\'size\' must be a function.');
		this.sizeOf = (chunk) => +size(chunk);
	}

	highWaterMarkOr(fallback) {
		const mark = this.#highWaterMark ?? fallback;
		if (!(mark >= 0)) throw new RangeError('highWaterMark must be a non-negative number.');
		return mark;
	}
}

function requiredHighWaterMark(init) {
	const { highWaterMark } = core.toDictionary(init, 'the queuing strategy');
	if (highWaterMark === undefined) throw new TypeError('highWaterMark is required.');
	return +highWaterMark;
}

// The standard requires both functions to have the name "size".
const { size: countChunk } = { size: () => 1 };
const { size: countBytes } = { size: (chunk) => chunk.byteLength };

class CountQueuingStrategy {
	#highWaterMark;
	#size = countChunk;

	constructor(init) { this.#highWaterMark = requiredHighWaterMark(init); }

	get highWaterMark() { return this.#highWaterMark; }
	get size() { return this.#size; }
}

class ByteLengthQueuingStrategy {
	#highWaterMark;
	#size = countBytes;

	constructor(init) { this.#highWaterMark = requiredHighWaterMark(init); }

	get highWaterMark() { return this.#highWaterMark; }
	get size() { return this.#size; }
}
