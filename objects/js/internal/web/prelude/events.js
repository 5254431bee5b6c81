// DOMException, events and abort signals. Event targets have no parents, so events neither capture
// nor bubble.

const errorCodes = {
	__proto__: null, IndexSizeError: 1, HierarchyRequestError: 3, WrongDocumentError: 4, InvalidCharacterError: 5,
	NoModificationAllowedError: 7, NotFoundError: 8, NotSupportedError: 9, InUseAttributeError: 10, InvalidStateError: 11, SyntaxError: 12,
	InvalidModificationError: 13, NamespaceError: 14, InvalidAccessError: 15, TypeMismatchError: 17, SecurityError: 18, NetworkError: 19,
	AbortError: 20, URLMismatchError: 21, QuotaExceededError: 22, TimeoutError: 23, InvalidNodeTypeError: 24, DataCloneError: 25,
};

const codeNames = {
	__proto__: null, INDEX_SIZE_ERR: 1, DOMSTRING_SIZE_ERR: 2, HIERARCHY_REQUEST_ERR: 3, WRONG_DOCUMENT_ERR: 4, INVALID_CHARACTER_ERR: 5,
	NO_DATA_ALLOWED_ERR: 6, NO_MODIFICATION_ALLOWED_ERR: 7, NOT_FOUND_ERR: 8, NOT_SUPPORTED_ERR: 9, INUSE_ATTRIBUTE_ERR: 10,
	INVALID_STATE_ERR: 11, SYNTAX_ERR: 12, INVALID_MODIFICATION_ERR: 13, NAMESPACE_ERR: 14, INVALID_ACCESS_ERR: 15, VALIDATION_ERR: 16,
	TYPE_MISMATCH_ERR: 17, SECURITY_ERR: 18, NETWORK_ERR: 19, ABORT_ERR: 20, URL_MISMATCH_ERR: 21, QUOTA_EXCEEDED_ERR: 22, TIMEOUT_ERR: 23,
	INVALID_NODE_TYPE_ERR: 24, DATA_CLONE_ERR: 25,
};

class DOMException extends Error {
	#name;
	#message;

	constructor(message = '', name = 'Error') {
		super();
		const cause = isObject(name) ? name : emptyDictionary;
		this.#name = `${isObject(name) ? name.name ?? 'Error' : name}`;
		this.#message = `${message}`;
		delete this.message;
		if ('cause' in cause) defineHidden(this, 'cause', cause.cause);
		defineHidden(this, 'stack', `${titleOf(this)}\n${framesOf(this).replace(/^.*\n/, '')}`);
	}

	// The Error constructor reads these before the private fields exist.
	get name() { return #name in this ? this.#name : 'Error'; }
	get message() { return #message in this ? this.#message : ''; }
	get code() { return errorCodes[this.#name] ?? 0; }
}
defineInterface(DOMException, codeNames);

class Event {
	#type;
	#flags;
	#timeStamp = Date.now() - timeOrigin;
	#target = null;
	#current = null;
	#dispatching = false;
	#stopped = false;
	#halted = false;
	#canceled = false;
	#trusted = false;

	constructor(type, init) {
		requireArguments(arguments.length, 1, 'Event');
		init = toDictionary(init, 'the event\'s options');
		this.#type = `${type}`;
		this.#flags = (init.bubbles ? 1 : 0) | (init.cancelable ? 2 : 0) | (init.composed ? 4 : 0);
	}

	static {
		shared.dispatch = (event, target, call) => {
			if (event.#dispatching) throw new DOMException('The event is already being dispatched.', 'InvalidStateError');
			event.#dispatching = true;
			event.#target = event.#current = target;
			try {
				call(() => event.#halted);
			} finally {
				event.#dispatching = event.#stopped = event.#halted = false;
				event.#current = null;
			}
			return !event.#canceled;
		};
		shared.trust = (event) => {
			event.#trusted = true;
			return event;
		};
	}

	get type() { return this.#type; }
	get bubbles() { return (this.#flags & 1) !== 0; }
	get cancelable() { return (this.#flags & 2) !== 0; }
	get composed() { return (this.#flags & 4) !== 0; }
	get target() { return this.#target; }
	get srcElement() { return this.#target; }
	get currentTarget() { return this.#current; }
	get eventPhase() { return this.#dispatching ? 2 : 0; }
	get timeStamp() { return this.#timeStamp; }
	get isTrusted() { return this.#trusted; }
	get defaultPrevented() { return this.#canceled; }
	get returnValue() { return !this.#canceled; }
	set returnValue(value) { if (!value) this.preventDefault(); }
	get cancelBubble() { return this.#stopped; }
	set cancelBubble(value) { if (value) this.#stopped = true; }
	composedPath() { return this.#current === null ? [] : [this.#current]; }
	preventDefault() { if (this.cancelable) this.#canceled = true; }
	stopPropagation() { this.#stopped = true; }
	stopImmediatePropagation() { this.#stopped = this.#halted = true; }
}
defineInterface(Event, { __proto__: null, NONE: 0, CAPTURING_PHASE: 1, AT_TARGET: 2, BUBBLING_PHASE: 3 });

// eventClass defines a subclass of Event with read-only properties, given with their defaults.
function eventClass(name, defaults) {
	const values = new WeakMap();
	const Class = {
		[name]: class extends Event {
			constructor(type, init) {
				requireArguments(arguments.length, 1, name);
				super(type, init);
				const own = { __proto__: null };
				for (const key of Object.keys(defaults)) {
					const value = init?.[key];
					own[key] = value === undefined ? defaults[key] : convertLike(defaults[key], value);
				}
				values.set(this, own);
			}
		},
	}[name];
	for (const key of Object.keys(defaults)) {
		Object.defineProperty(Class.prototype, key, {
			__proto__: null,
			configurable: true,
			get() {
				const own = values.get(this);
				if (own === undefined) throw new TypeError('Illegal invocation');
				return own[key];
			},
		});
	}
	return defineInterface(Class);
}

function convertLike(like, value) {
	switch (typeof like) {
		case 'string': return `${value}`;
		case 'number': return Number(value) >>> 0;
		case 'boolean': return !!value;
	}
	return value;
}

const CustomEvent = eventClass('CustomEvent', { __proto__: null, detail: null });
const MessageEvent = eventClass('MessageEvent', { __proto__: null, data: null, origin: '', lastEventId: '', source: null, ports: Object.freeze([]) });
const CloseEvent = eventClass('CloseEvent', { __proto__: null, wasClean: false, code: 0, reason: '' });
const ErrorEvent = eventClass('ErrorEvent', { __proto__: null, message: '', filename: '', lineno: 0, colno: 0, error: undefined });
const PromiseRejectionEvent = eventClass('PromiseRejectionEvent', { __proto__: null, promise: undefined, reason: undefined });

class EventTarget {
	#listeners; // type → [{listener, once, capture, removed}]

	addEventListener(type, listener, init) {
		requireArguments(arguments.length, 2, 'addEventListener');
		if (listener === null || listener === undefined) return;
		if (!isObject(listener)) throw new TypeError('The event listener must be a function or an object.');
		const capture = isObject(init) ? !!init.capture : !!init;
		const once = isObject(init) && !!init.once;
		const signal = isObject(init) ? init.signal : undefined;
		if (signal !== undefined && !isSignal(signal)) throw new TypeError('addEventListener(): options.signal must be an AbortSignal.');
		if (signal?.aborted) return;
		this.#listeners ??= new Map();
		type = `${type}`;
		const same = this.#listeners.get(type) ?? [];
		if (same.some((l) => l.listener === listener && l.capture === capture)) return;
		this.#listeners.set(type, [...same, { __proto__: null, listener, once, capture, removed: false }]);
		if (signal) onAbort(signal, () => this.removeEventListener(type, listener, capture));
	}

	removeEventListener(type, listener, init) {
		requireArguments(arguments.length, 2, 'removeEventListener');
		const capture = isObject(init) ? !!init.capture : !!init;
		const same = this.#listeners?.get(`${type}`);
		const found = same?.find((l) => l.listener === listener && l.capture === capture);
		if (!found) return;
		found.removed = true;
		this.#listeners.set(`${type}`, same.filter((l) => l !== found));
	}

	dispatchEvent(event) {
		requireArguments(arguments.length, 1, 'dispatchEvent');
		if (!(event instanceof Event)) throw new TypeError('dispatchEvent(): the argument must be an Event.');
		return shared.dispatch(event, this, (halted) => {
			for (const entry of this.#listeners?.get(event.type) ?? []) {
				if (entry.removed) continue;
				if (entry.once) this.removeEventListener(event.type, entry.listener, entry.capture);
				callListener(this, entry.listener, event);
				if (halted()) return;
			}
		});
	}

	static {
		shared.hadListeners = (target, type) => target.#listeners?.has(type) ?? false;
		shared.hasListeners = (target, type) => (target.#listeners?.get(type)?.length ?? 0) > 0;
	}
}
defineInterface(EventTarget);

// callListener reports an exception instead of propagating it, so the other listeners still run.
function callListener(target, listener, event) {
	try {
		if (typeof listener === 'function') {
			listener.call(target, event);
			return;
		}
		const { handleEvent } = listener;
		if (typeof handleEvent !== 'function') throw new TypeError('The event listener has no function handleEvent.');
		handleEvent.call(listener, event);
	} catch (error) {
		reportError(error);
	}
}

// defineEventHandler defines an event handler attribute such as onabort.
function defineEventHandler(Class, type) {
	const handlers = new WeakMap();
	Object.defineProperty(Class.prototype, `on${type}`, {
		__proto__: null,
		enumerable: true,
		configurable: true,
		get() { return handlers.get(this)?.handler ?? null; },
		set(handler) {
			const entry = handlers.get(this);
			if (!isObject(handler)) {
				if (entry) this.removeEventListener(type, entry.call);
				handlers.delete(this);
				return;
			}
			if (entry) {
				entry.handler = handler;
				return;
			}
			const made = { __proto__: null, handler, call: (event) => { if (typeof made.handler === 'function') made.handler.call(this, event); } };
			handlers.set(this, made);
			this.addEventListener(type, made.call);
		},
	});
}

class AbortSignal extends EventTarget {
	#aborted = false;
	#reason;
	#actions; // internal callbacks, run once before the abort event
	#sources; // for a signal created by any(): its original source signals
	#dependents; // WeakRefs to the signals that any() derived from this one
	#retained; // strong references to the dependents that have listeners

	constructor(key) {
		if (key !== internal) throw new TypeError('Illegal constructor');
		super();
	}

	static {
		shared.isSignal = (value) => isObject(value) && #aborted in value;
		// onAbort registers action to run on abort, and returns a function that unregisters it.
		shared.onAbort = (signal, action) => {
			signal.#actions ??= new Set();
			signal.#actions.add(action);
			signal.#updateRetention();
			return () => {
				signal.#actions?.delete(action);
				signal.#updateRetention();
			};
		};
		shared.abort = (signal, reason) => {
			if (signal.#aborted) return;
			if (reason === undefined) reason = new DOMException('The operation was aborted', 'AbortError');
			const all = [signal];
			for (const ref of signal.#dependents ?? []) {
				const dependent = ref.deref();
				if (dependent && !dependent.#aborted) all.push(dependent);
			}
			for (const one of all) {
				one.#aborted = true;
				one.#reason = reason;
			}
			signal.#dependents = signal.#retained = undefined;
			for (const one of all) one.#fire();
		};
	}

	#fire() {
		const actions = this.#actions;
		this.#actions = undefined;
		for (const action of actions ?? []) action();
		this.dispatchEvent(shared.trust(new Event('abort')));
	}

	#updateRetention() {
		if (!this.#sources) return;
		const wanted = !this.#aborted && (this.#actions?.size > 0 || shared.hasListeners(this, 'abort'));
		for (const source of this.#sources) {
			if (wanted) (source.#retained ??= new Set()).add(this);
			else source.#retained?.delete(this);
		}
	}

	addEventListener(type, listener, init) {
		super.addEventListener(type, listener, init);
		this.#updateRetention();
	}

	removeEventListener(type, listener, init) {
		super.removeEventListener(type, listener, init);
		this.#updateRetention();
	}

	get aborted() { return this.#aborted; }
	get reason() { return this.#reason; }
	throwIfAborted() { if (this.#aborted) throw this.#reason; }

	static abort(reason) {
		const signal = new AbortSignal(internal);
		signal.#aborted = true;
		signal.#reason = reason === undefined ? new DOMException('The operation was aborted', 'AbortError') : reason;
		return signal;
	}

	static timeout(delay) {
		requireArguments(arguments.length, 1, 'AbortSignal.timeout');
		delay = Number(delay);
		if (!(delay >= 0 && delay <= Number.MAX_SAFE_INTEGER)) throw new TypeError('AbortSignal.timeout: the delay is out of range.');
		const signal = new AbortSignal(internal);
		const expire = () => shared.abort(signal, new DOMException('The operation was aborted due to timeout', 'TimeoutError'));
		host.setTimer(delay, expire);
		return signal;
	}

	static any(signals) {
		requireArguments(arguments.length, 1, 'AbortSignal.any');
		const result = new AbortSignal(internal);
		const list = [...signals];
		if (!list.every(isSignal)) throw new TypeError('AbortSignal.any: each item must be an AbortSignal.');
		const aborted = list.find((signal) => signal.#aborted);
		if (aborted) {
			result.#aborted = true;
			result.#reason = aborted.#reason;
			return result;
		}
		const sources = new Set();
		for (const signal of list) {
			for (const source of signal.#sources ?? [signal]) sources.add(source);
		}
		result.#sources = sources;
		for (const source of sources) (source.#dependents ??= new Set()).add(new WeakRef(result));
		return result;
	}
}
defineInterface(AbortSignal);
defineEventHandler(AbortSignal, 'abort');
const { isSignal, onAbort } = shared;

class AbortController {
	#signal = new AbortSignal(internal);
	get signal() { return this.#signal; }
	abort(reason) { shared.abort(this.#signal, reason); }
}
defineInterface(AbortController);
