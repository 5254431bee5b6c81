// Functions and RpcTargets that are passed over RPC, and the stubs that stand for them. See "RPC
// targets" in DESIGN.md.
function targetClasses(host) {
	const { Promise, Proxy, Map, WeakMap, DOMException, setTimeout, clearTimeout, setInterval, clearInterval } = globalThis;
	const { then } = Promise.prototype;
	const { apply } = Reflect;
	const { create, defineProperty, hasOwn, isExtensible, setPrototypeOf, prototype: objectPrototype } = Object;
	const { dispose } = Symbol;

	const maxTargets = 10_000; // per object
	const idleTimeout = 15 * 60_000; // a target that is not called for so long is disposed
	const maxCallbacks = 1024; // unanswered calls to the targets that a Worker has passed in one call
	const maxPollBytes = 16 << 20;
	const pollTimeout = 20_000; // a poll is answered after this time, even if there is no call
	const workerTimeout = 30_000; // a Worker that does not poll again within this time is gone
	const retryDelay = 100; // between a Worker's attempts to reach an overloaded object
	const reloadGrace = 90; // how long after the use of a target a drain waits for the next call

	// The first argument of a Go stub's invoke function; keep in sync with rpctarget.go.
	const callMethod = 0;
	const controlMethod = 1;
	const pollMethod = 2;

	const ignore = () => {};
	const isObject = (value) => (typeof value === "object" && value !== null) || typeof value === "function";
	const disconnected = () => new Error("The RPC stub is disconnected: the object or request that sent it has ended or moved, " +
		"or the stub was not used for 15 minutes. Nothing was done. Get a new stub.");

	class RpcTarget {}
	host.opaque(RpcTarget.prototype, "RpcTarget");

	class RpcStub {
		constructor(target) {
			[target] = adopt(false, target);
			return newStub(reference(async (path, args) => follow(target, path, args), () => disposeTarget(target)));
		}
	}

	// A member of a stub or of a call's promise. It can be called, awaited, or asked for a member.
	class RpcProperty {}

	function property(call, path) {
		return new Proxy(ignore, {
			__proto__: null,
			getPrototypeOf: () => RpcProperty.prototype,
			getOwnPropertyDescriptor: ignore,
			apply: (_, __, args) => pipelined(call(path, args)),
			get(_, name) {
				if (typeof name === "symbol") return undefined;
				if (name === "then" || name === "catch" || name === "finally") return (...handlers) => call(path)[name](...handlers);
				return property(call, [...path, name]);
			},
		});
	}

	// The promise of a call. Its members are those of the result, and are used once that has arrived.
	class RpcPromise {
		[dispose]() {
			then.call(this, (value) => value?.[dispose]?.(), ignore);
		}
	}
	// With these two, await takes the same path as for any other promise.
	defineProperty(RpcPromise.prototype, "constructor", { value: Promise });
	defineProperty(RpcPromise.prototype, "then", { value: then, writable: true, configurable: true });
	setPrototypeOf(RpcPromise.prototype, new Proxy(create(Promise.prototype), {
		__proto__: null,
		get(inherited, name, promise) {
			if (typeof name === "symbol" || name in inherited) return inherited[name];
			return property((path, args) => then.call(promise, (value) => follow(value, path, args)), [name]);
		},
	}));

	const pipelined = (promise) => setPrototypeOf(promise, RpcPromise.prototype);

	// A reference is what a stub and its duplicates share. call(path, args) returns a promise, and reads
	// a property if args is undefined. release() is called when the last stub has been disposed.
	const reference = (call, release) => ({ call, release, stubs: 0 });

	const states = new WeakMap(); // by stub

	function newStub(shared) {
		const state = { shared, disposed: false };
		shared.stubs++;
		const call = async (path, args) => live(state).call(path, args);
		const stub = new Proxy(ignore, {
			__proto__: null,
			getPrototypeOf: () => RpcStub.prototype,
			getOwnPropertyDescriptor: ignore,
			apply: (_, __, args) => pipelined(call([], args)),
			get(_, name) {
				if (name === "dup") return () => newStub(live(state));
				if (name === dispose) {
					return () => {
						if (state.disposed) return;
						state.disposed = true;
						if (--shared.stubs === 0) shared.release();
					};
				}
				return typeof name === "symbol" || name === "then" ? undefined : property(call, [name]);
			},
		});
		states.set(stub, state);
		return stub;
	}

	function live(state) {
		if (state.disposed) throw new Error("RPC stub used after being disposed.");
		return state.shared;
	}

	// follow calls the member of target at path or, if args is undefined, returns it. An RpcTarget exposes
	// the members of its class, and any other object its own properties.
	function follow(target, path, args) {
		let parent;
		for (const name of path) {
			parent = target;
			const exposed = parent instanceof RpcTarget ? !hasOwn(parent, name) && !(name in objectPrototype) && name in parent
				: isObject(parent) && hasOwn(parent, name);
			if (!exposed && !(parent instanceof RpcStub || parent instanceof RpcProperty || isWildcard(parent, name))) {
				throw new TypeError(`The RPC receiver does not implement the method "${name}".`);
			}
			target = parent[name];
		}
		if (args === undefined) return target;
		if (typeof target !== "function") throw new TypeError(`"${path.join(".") || "(this)"}" is not a function.`);
		return apply(target, parent, args);
	}

	// isWildcard reports whether a Proxy of an RpcTarget provides a member that it does not declare.
	const isWildcard = (parent, name) => parent instanceof RpcTarget && !(name in parent) && parent[name] !== undefined;

	// adopt checks the targets in a value that is being sent, and returns what to keep of them. A stub is
	// duplicated if it is an argument, and moved if it is a result.
	function adopt(isResult, ...targets) {
		for (const target of targets) {
			if (states.has(target)) live(states.get(target));
			else if (typeof target !== "function" && !(target instanceof RpcTarget)) {
				throw new DOMException("Only a function or an RpcTarget can be passed by reference.", "DataCloneError");
			}
		}
		return targets.map((target) => {
			if (!states.has(target)) return target;
			const kept = target.dup();
			if (isResult) target[dispose]();
			return kept;
		});
	}

	function disposeTarget(target) {
		try {
			target[dispose]?.();
		} catch (error) {
			Promise.reject(error); // it is logged as an unhandled rejection
		}
	}

	// The targets that an object has sent, by their random tokens. The table ends with the activation.
	class ExportTable {
		#entries = new Map();
		#sweeper; // keeps the object in memory while there are entries
		#grace; // a deployment waits for a timeout, but not for an interval

		reserve(count) {
			if (this.#entries.size + count <= maxTargets) return;
			throw new RangeError(`An object can have ${maxTargets} functions and RpcTargets in use by others: dispose of stubs that are not needed.`);
		}

		// add must be followed by keepAlive.
		add(target, token = host.token()) {
			this.#entries.set(token, { target, used: Date.now() });
			return token;
		}

		get(token) {
			const entry = this.#entries.get(token);
			if (!entry) return undefined;
			entry.used = Date.now();
			this.keepAlive();
			return entry.target;
		}

		release(token) {
			const entry = this.#entries.get(token);
			if (!entry) return;
			this.#entries.delete(token);
			if (this.#entries.size === 0) {
				clearInterval(this.#sweeper);
				clearTimeout(this.#grace);
				this.#sweeper = undefined;
			}
			disposeTarget(entry.target);
		}

		keepAlive() {
			if (this.#entries.size === 0) return;
			this.#sweeper ??= setInterval(() => this.#sweep(), 60_000);
			clearTimeout(this.#grace);
			this.#grace = setTimeout(ignore, reloadGrace);
		}

		#sweep() {
			for (const [token, { used }] of this.#entries) if (Date.now() - used >= idleTimeout) this.release(token);
		}
	}

	const newTable = () => new ExportTable();
	const exportTable = () => host.exportTable(newTable);

	// A Worker has no address, so an object cannot call it. The object queues its calls in a
	// CallbackQueue, which the Worker polls; see serveCallbacks.
	class CallbackQueue {
		#object = host.objectNumber();
		#address = host.address(this.#object);
		#token;
		#targets; // how many have not been released
		#queue = []; // [id, index, payload] for a call, and [0, index] for a release
		#calls = new Map(); // the unanswered calls, by ID
		#lastID = 0;
		#poll; // resolves the waiting poll
		#timer;
		#closed = false;

		constructor(token, targets) {
			this.#token = token;
			this.#targets = targets;
			this.#awaitPoll();
		}

		call(index, path, args) {
			if (this.#closed) throw disconnected();
			if (this.#calls.size >= maxCallbacks) throw new RangeError(`A Worker can have ${maxCallbacks} unanswered callbacks: await them.`);
			const payload = host.pack(this.#object, [path, args]);
			const committed = host.afterCommit(this.#object);
			const id = ++this.#lastID;
			return new Promise((resolve, reject) => {
				this.#calls.set(id, { resolve, reject });
				then.call(committed, () => this.#post([id, index, payload]), (error) => this.settle(id, true, error));
			});
		}

		async release(index) {
			if (this.#closed) return;
			await then.call(host.afterCommit(this.#object), ignore, ignore); // stays behind the earlier calls
			this.#targets--;
			this.#post([0, index]);
		}

		#post(item) {
			if (!this.#closed) this.#queue.push(item);
			this.#wake();
		}

		// next returns the queued items and the object's address, or null if there will be no more.
		next() {
			return new Promise((resolve) => {
				this.#poll = resolve;
				clearTimeout(this.#timer);
				this.#timer = setTimeout(() => this.#answer(), pollTimeout);
				this.#wake();
			});
		}

		settle(id, failed, value) {
			this.#calls.get(id)?.[failed ? "reject" : "resolve"](value);
			this.#calls.delete(id);
			this.#wake();
		}

		#wake() {
			if (this.#poll === undefined) return;
			if (this.#queue.length > 0) this.#answer();
			else if (this.#targets === 0 && this.#calls.size === 0) exportTable().release(this.#token);
		}

		#answer() {
			let bytes = 0;
			const full = this.#queue.findIndex((item, i) => (bytes += item[2]?.byteLength ?? 0) > maxPollBytes && i > 0);
			this.#poll({ items: this.#queue.splice(0, full < 0 ? Infinity : full), address: this.#address });
			this.#poll = undefined;
			this.#awaitPoll();
		}

		#awaitPoll() {
			clearTimeout(this.#timer);
			this.#timer = setTimeout(() => exportTable().release(this.#token), workerTimeout);
		}

		[dispose]() {
			this.#closed = true;
			clearTimeout(this.#timer);
			this.#poll?.(null);
			this.#poll = undefined;
			for (const { reject } of this.#calls.values()) {
				reject(new Error("The Worker request that passed this stub has ended. The call may or may not have run."));
			}
			this.#calls.clear();
		}
	}

	// withCallbacks serves the targets that a Worker has passed in a call, and returns the call's outcome.
	function withCallbacks(invoke, token, targets, call) {
		let pending = true;
		serveCallbacks(invoke, token, targets, () => pending);
		return call.finally(() => { pending = false; });
	}

	// serveCallbacks runs in a Worker that has passed targets to an object, until the object has released
	// them or can no longer be reached.
	//
	// Only the first poll uses the program's stub. Its open calls are limited, and they could all be
	// waiting for callbacks.
	async function serveCallbacks(firstInvoke, token, targets, callIsPending) {
		let invoke;
		const pause = () => new Promise((resolve) => setTimeout(resolve, retryDelay));
		const send = async (method, ...args) => {
			for (let waited = 0; ; waited += retryDelay) {
				try {
					return await (invoke ?? firstInvoke)(method, args);
				} catch (error) {
					if (!error?.overloaded || waited >= workerTimeout) throw error;
				}
				await pause();
			}
		};
		const settle = (...args) => send(controlMethod, "settle", token, ...args);
		const run = async (id, target, payload) => {
			try {
				const call = host.unpack(payload);
				await settle(id, false, await withArguments(call, () => follow(target, call[0], call[1])));
			} catch (error) {
				await settle(id, true, host.packError(error)).catch(ignore);
			}
		};
		// The first poll follows the call, but overtakes it if a reload holds the call back.
		const poll = async () => {
			for (;; await pause()) {
				const early = invoke === undefined && callIsPending(), answer = await send(pollMethod, "next", token);
				if (answer || !early) return answer;
			}
		};
		const open = new Map(targets.entries());
		try {
			for (let answer; (answer = await poll());) {
				invoke ??= host.connect(...answer.address);
				for (const [id, index, payload] of answer.items) {
					if (id > 0) run(id, targets[index], payload);
					else if (open.delete(index)) disposeTarget(targets[index]);
				}
			}
			host.forgetTarget(token);
		} catch {
			// The object has ended, and its stubs with it.
		}
		open.forEach(disposeTarget);
	}

	const received = new WeakMap(); // the stubs in arguments or in a result

	// attach gives a received value the method that disposes of its stubs.
	function attach(value, ...stubs) {
		if (!isObject(value) || states.has(value) || !isExtensible(value)) return;
		if (stubs.length > 0) received.set(value, stubs);
		const disposeAll = stubs.length > 0 ? () => stubs.forEach(disposeTarget) : ignore;
		defineProperty(value, dispose, { value: disposeAll, writable: true, configurable: true });
	}

	// withArguments returns the result of the handler f, and then disposes of the stubs in args.
	function withArguments(args, f) {
		const stubs = received.get(args);
		return stubs === undefined ? f() : withStubs(stubs, f);
	}

	async function withStubs(stubs, f) {
		try {
			return await f();
		} finally {
			setTimeout(() => stubs.forEach(disposeTarget)); // later, because the result may contain one of them
		}
	}

	// serveTarget handles a call to an entry of the object's export table.
	function serveTarget(args) {
		const [operation, token, first, second, third] = args;
		const table = exportTable(), target = table.get(token);
		switch (operation) {
			case "release":
				return table.release(token);
			case "next":
				return target?.next() ?? null;
			case "settle":
				attach(third, ...received.get(args) ?? []);
				return target?.settle(first, second, second ? host.unpackError(third) : third);
		}
		return withArguments(args, () => {
			if (target === undefined) throw disconnected();
			return follow(target, first, second);
		});
	}

	// discardTargets disposes of a Worker's targets, or releases those of an object by their tokens.
	function discardTargets(targets) {
		for (const target of targets) {
			if (typeof target === "string") exportTable().release(target);
			else disposeTarget(target);
		}
	}

	return {
		RpcTarget, RpcStub, RpcPromise, RpcProperty, pipelined, withArguments,
		targets: {
			adopt, attach, discardTargets, serveTarget, withCallbacks,
			keepAlive: () => exportTable().keepAlive(),
			// discardOnFailure releases the targets in a call unless it has reached a handler, which does that.
			discardOnFailure: (call, tokens) => then.call(call, undefined, (error) => {
				if (!error?.remote) discardTargets(tokens);
				throw error;
			}),
			// exportTargets adds targets to the object's table, and returns their tokens.
			exportTargets(isResult, ...targets) {
				const table = exportTable();
				table.reserve(targets.length);
				return adopt(isResult, ...targets).map((target) => table.add(target));
			},
			// importTarget returns a stub for the target of another object.
			importTarget: (invoke, token) => newStub(reference(
				(path, args) => invoke(callMethod, ["call", token, path, args]),
				() => {
					host.forgetTarget(token);
					(async () => invoke(controlMethod, ["release", token]))().catch(ignore); // a target that is not released expires
				},
			)),
			// importCallbacks returns stubs for the targets that a Worker has passed in one call.
			importCallbacks(token, count) {
				const table = exportTable();
				table.reserve(1);
				const queue = new CallbackQueue(token, count);
				table.add(queue, token);
				table.keepAlive();
				return Array.from({ length: count }, (_, index) =>
					newStub(reference((path, args) => queue.call(index, path, args), () => queue.release(index).catch(ignore))));
			},
		},
	};
}
