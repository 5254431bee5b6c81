// Timers, microtasks, and other small things of the global object.

function startTimer(name, callback, delay, args, repeat) {
	if (typeof callback !== 'function') throw new TypeError(`Failed to execute '${name}': the first argument must be a function.`);
	delay = Math.min(Number(delay) || 0, 0x7FFFFFFF);
	// Go knows the timer by its number, which an interval keeps.
	const start = (old) => host.setTimer(delay, () => {
		try {
			if (repeat) start(id);
			callback(...args);
		} catch (error) {
			reportError(error);
		}
	}, old);
	const id = start(0);
	return id;
}

function queueMicrotask(callback) {
	demand(arguments.length, 1, 'queueMicrotask');
	if (typeof callback !== 'function') throw new TypeError('Failed to execute \'queueMicrotask\': the argument must be a function.');
	resolved().then(() => { callback(); }).catch(reportError);
}

const globalEvents = new EventTarget();

// reportError is where errors end that nobody can catch: the listeners of the global object may take them, else they are logged.
function reportError(error) {
	demand(arguments.length, 1, 'reportError');
	const event = new ErrorEvent('error', { __proto__: null, error, message: isObject(error) ? `${error.message}` : `${String(error)}`, cancelable: true });
	if (shared.hasListeners(globalEvents, 'error') && !globalEvents.dispatchEvent(shared.trust(event))) return;
	host.log('error', `Uncaught ${inspect(error)}`);
}

// structuredClone copies as storage does, and takes away the buffers that are to be transferred.
function structuredClone(value, init) {
	demand(arguments.length, 1, 'structuredClone');
	const transfer = [...options(init, 'structuredClone\'s options').transfer ?? []];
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
		const { signal } = options(init, 'scheduler.wait\'s options');
		if (signal?.aborted) return rejected(signal.reason);
		return new Promise((resolve, reject) => {
			let forget = ignore;
			const id = host.setTimer(Math.max(0, Number(delay) || 0), () => {
				forget();
				resolve();
			});
			if (signal) {
				forget = onAbort(signal, () => {
					host.clearTimer(id);
					reject(signal.reason);
				});
			}
		});
	}
}
finish(Scheduler);

class Performance extends EventTarget {
	constructor(key) {
		if (key !== internal) throw new TypeError('Illegal constructor');
		super();
	}
	get timeOrigin() { return timeOrigin; }
	now() { return host.now(); }
	toJSON() { return { timeOrigin }; }
}
finish(Performance);

class Navigator {
	constructor(key) { if (key !== internal) throw new TypeError('Illegal constructor'); }
	get userAgent() { return 'Cloudflare-Workers'; }
	get hardwareConcurrency() { return 1; }
	get language() { return 'en'; }
	get languages() { return Object.freeze(['en']); }
	get platform() { return 'linux'; }
}
finish(Navigator);

// The cache never has anything: a program that uses it works, and asks its source each time.
class Cache {
	constructor(key) { if (key !== internal) throw new TypeError('Illegal constructor'); }
	match() { return resolved(undefined); }
	put(request, response) {
		if (!shared.isResponse(response)) return rejected(new TypeError('Cache.put: the second argument must be a Response.'));
		return response.arrayBuffer().then(ignore);
	}
	delete() { return resolved(false); }
}
finish(Cache);

class CacheStorage {
	#default = new Cache(internal);
	constructor(key) { if (key !== internal) throw new TypeError('Illegal constructor'); }
	get default() { return this.#default; }
	open() { return resolved(new Cache(internal)); }
}
finish(CacheStorage);

offer({
	__proto__: null,
	setTimeout(callback, delay, ...args) { return startTimer('setTimeout', callback, delay, args, false); },
	setInterval(callback, delay, ...args) { return startTimer('setInterval', callback, delay, args, true); },
	setImmediate(callback, ...args) { return startTimer('setImmediate', callback, 0, args, false); },
	clearTimeout(id) { host.clearTimer(Number(id)); },
	clearInterval(id) { host.clearTimer(Number(id)); },
	clearImmediate(id) { host.clearTimer(Number(id)); },
	addEventListener(type, listener, init) {
		if (['fetch', 'scheduled', 'queue'].includes(type)) {
			throw new Error(`addEventListener('${type}') is the old form of a Worker. Holdfast runs modules: export default { fetch(request, env, ctx) { … } }.`);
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
