// Timers, microtasks, structuredClone, and the scheduler, performance, navigator and caches
// globals.

function startTimer(name, callback, delay, args, repeat) {
	if (typeof callback !== 'function') throw new TypeError(`Failed to execute '${name}': the first argument must be a function.`);
	delay = Math.min(Number(delay) || 0, 0x7FFFFFFF);
	// An interval is rescheduled under the same ID.
	const start = (old) => host.setTimer(delay, () => {
		try {
			if (repeat) start(id);
			callback(...args);
		} catch (error) {
			reportError(error);
		}
	}, old, repeat);
	const id = start(0);
	return id;
}

function queueMicrotask(callback) {
	requireArguments(arguments.length, 1, 'queueMicrotask');
	if (typeof callback !== 'function') throw new TypeError('Failed to execute \'queueMicrotask\': the argument must be a function.');
	resolved().then(() => { callback(); }).catch(reportError);
}

const globalEvents = new EventTarget();

// reportError dispatches an uncaught error to the global error listeners, and reports it to the host
// unless one cancels the event.
function reportError(error) {
	requireArguments(arguments.length, 1, 'reportError');
	const event = new ErrorEvent('error', { __proto__: null, error, message: isObject(error) ? `${error.message}` : `${String(error)}`, cancelable: true });
	if (shared.hasListeners(globalEvents, 'error') && !globalEvents.dispatchEvent(shared.trust(event))) return;
	host.reportError(error);
}

// structuredClone copies with the storage serializer, and then detaches the transferred buffers.
function structuredClone(value, init) {
	requireArguments(arguments.length, 1, 'structuredClone');
	const transfer = [...toDictionary(init, 'structuredClone\'s options').transfer ?? []];
	for (const item of transfer) {
		if (!(item instanceof ArrayBuffer) || item.detached) throw new DOMException('Value cannot be transferred.', 'DataCloneError');
	}
	const copy = host.clone(value);
	for (const item of transfer) item.transfer();
	return copy;
}

class Scheduler {
	constructor(key) { if (key !== internal) throw new TypeError('Illegal constructor'); }
	wait(delay, init) {
		const { signal } = toDictionary(init, 'scheduler.wait\'s options');
		if (signal?.aborted) return rejected(signal.reason);
		return new Promise((resolve, reject) => {
			let unregister = noop;
			const id = host.setTimer(Math.max(0, Number(delay) || 0), () => {
				unregister();
				resolve();
			});
			if (signal) {
				unregister = onAbort(signal, () => {
					host.clearTimer(id);
					reject(signal.reason);
				});
			}
		});
	}
}
defineInterface(Scheduler);

class Performance extends EventTarget {
	constructor(key) {
		if (key !== internal) throw new TypeError('Illegal constructor');
		super();
	}
	get timeOrigin() { return timeOrigin; }
	now() { return host.now(); }
	toJSON() { return { timeOrigin }; }
	mark(name, options) { return lazyModule('timing').mark(name, options); }
	measure(name, start, end) { return lazyModule('timing').measure(name, start, end); }
	getEntries() { return lazyModule('timing').find(); }
	getEntriesByName(name, type) { return lazyModule('timing').find(type, `${name}`); }
	getEntriesByType(type) { return lazyModule('timing').find(`${type}`); }
	clearMarks(name) { lazyModule('timing').clear('mark', name); }
	clearMeasures(name) { lazyModule('timing').clear('measure', name); }
	// No resource timings are recorded.
	clearResourceTimings() {}
	setResourceTimingBufferSize() {}
}
defineInterface(Performance);

class Navigator {
	constructor(key) { if (key !== internal) throw new TypeError('Illegal constructor'); }
	get userAgent() { return 'Cloudflare-Workers'; }
	get hardwareConcurrency() { return 1; }
	get language() { return 'en'; }
	get languages() { return Object.freeze(['en']); }
	get platform() { return 'linux'; }
}
defineInterface(Navigator);

// The cache stores nothing, so every lookup is a miss.
class Cache {
	constructor(key) { if (key !== internal) throw new TypeError('Illegal constructor'); }
	match() { return resolved(undefined); }
	put(request, response) {
		if (!shared.isResponse(response)) return rejected(new TypeError('Cache.put: the second argument must be a Response.'));
		return response.arrayBuffer().then(noop);
	}
	delete() { return resolved(false); }
}
defineInterface(Cache);

class CacheStorage {
	#default = new Cache(internal);
	constructor(key) { if (key !== internal) throw new TypeError('Illegal constructor'); }
	get default() { return this.#default; }
	open() { return resolved(new Cache(internal)); }
}
defineInterface(CacheStorage);

defineGlobals({
	__proto__: null,
	setTimeout(callback, delay, ...args) { return startTimer('setTimeout', callback, delay, args, false); },
	setInterval(callback, delay, ...args) { return startTimer('setInterval', callback, delay, args, true); },
	setImmediate(callback, ...args) { return startTimer('setImmediate', callback, 0, args, false); },
	clearTimeout(id) { host.clearTimer(Number(id)); },
	clearInterval(id) { host.clearTimer(Number(id)); },
	clearImmediate(id) { host.clearTimer(Number(id)); },
	addEventListener(type, listener, init) {
		if (['fetch', 'scheduled', 'queue'].includes(type)) {
			throw new Error(`addEventListener('${type}') is Service Worker syntax, which Holdfast does not support. Use a module: export default { fetch(request, env, ctx) { … } }.`);
		}
		globalEvents.addEventListener(type, listener, init);
	},
	removeEventListener(type, listener, init) { globalEvents.removeEventListener(type, listener, init); },
	dispatchEvent(event) { return globalEvents.dispatchEvent(event); },
	queueMicrotask,
	reportError,
	structuredClone,
	scheduler: new Scheduler(internal),
	performance: new Performance(internal),
	navigator: new Navigator(internal),
	caches: new CacheStorage(internal),
	self: globalThis,
	origin: 'null',
});
