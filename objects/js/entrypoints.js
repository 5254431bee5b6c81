// Service bindings, and the Worker's events other than a client's request.
function entrypointFunctions(host, { WorkerEntrypoint }, { pipelined }) {
	const { Promise } = globalThis;
	const { reject, prototype: { then } } = Promise;
	const { apply } = Reflect;
	const { parse } = JSON;
	const { defineProperty, hasOwn, prototype: objectPrototype } = Object;
	const reserved = new Set(["constructor", "fetch", "connect", "scheduled", "queue", "email", "tail", "trace", "test", "alarm"]);

	// handle calls a handler of an exported object, or of a new instance of an exported class.
	function handle(exported, handler, event, env, ctx) {
		const worker = typeof exported === "function" ? new exported(ctx, env) : exported;
		if (typeof worker?.[handler] !== "function") throw new TypeError(`Handler does not export a ${handler}() function.`);
		return worker === exported ? worker[handler](event, env, ctx) : worker[handler](event);
	}

	// entrypoint returns the export that a service binding names, and gives the binding's props to ctx.
	function entrypoint(module, name, props, ctx) {
		const exported = module[name];
		if (typeof exported === "function" ? !(exported.prototype instanceof WorkerEntrypoint) : typeof exported !== "object" || exported === null) {
			throw new TypeError(`The service does not export "${name}" as a class that extends WorkerEntrypoint, or as an object with handlers.`);
		}
		defineProperty(ctx, "props", { value: parse(props) });
		return exported;
	}

	// serviceRPC calls a method or, without arguments, reads a property. Of a class, only prototype
	// members are reachable. A function of a plain object takes one argument, like a handler.
	function serviceRPC(module, entry, props, env, ctx, name, args) {
		if (reserved.has(name)) throw new TypeError(`'${name}' is a reserved method and cannot be called over RPC.`);
		const exported = entrypoint(module, entry, props, ctx);
		const plain = typeof exported !== "function";
		const worker = plain ? exported : new exported(ctx, env);
		const method = !plain && hasOwn(worker, name) || name in objectPrototype ? undefined : worker[name];
		if (args === undefined && method !== undefined) return method;
		if (typeof method !== "function") throw new TypeError(`The RPC receiver does not implement the method "${name}".`);
		if (!plain) return apply(method, worker, args);
		if (args.length !== 1) {
			throw new TypeError(`Attempted to call RPC function "${name}" with the wrong number of arguments. A function that is not ` +
				"declared as part of a class takes exactly one.");
		}
		return apply(method, worker, [args[0], env, ctx]);
	}

	function call(invoke, method, args) {
		try {
			return invoke(method, args);
		} catch (error) {
			return reject.call(Promise, error);
		}
	}

	// A service binding. Any property but fetch is an RPC method.
	class Fetcher {
		#invoke;

		constructor(invoke) {
			this.#invoke = invoke;
		}

		fetch(input, init) {
			const invoke = this.#invoke;
			return host.fetchThrough((request) => invoke(undefined, request), input, init);
		}

		static {
			Object.setPrototypeOf(this.prototype, new Proxy({ __proto__: null }, {
				__proto__: null,
				get(_, name, service) {
					if (name in objectPrototype) return objectPrototype[name];
					// A binding must not look like a promise, and JSON.stringify(env) must not call it.
					if (typeof name === "symbol" || name === "then" || name === "toJSON" || !(#invoke in service)) return undefined;
					const method = (...args) => pipelined(call(service.#invoke, name, args));
					method.then = (done, failed) => then.call(call(service.#invoke, name), done, failed);
					return method;
				},
			}));
		}
	}

	class ScheduledController {
		constructor(cron, scheduledTime) {
			defineProperty(this, "scheduledTime", { value: scheduledTime, enumerable: true });
			defineProperty(this, "cron", { value: cron, enumerable: true });
		}

		// A run is never retried, so there is nothing to do.
		noRetry() {}
	}

	tag(Fetcher);
	tag(ScheduledController);

	return {
		service: (invoke) => new Fetcher(invoke),
		serviceFetch: (module, entry, props, env, ctx, request) => handle(entrypoint(module, entry, props, ctx), "fetch", request, env, ctx),
		serviceRPC,
		scheduled: (module, cron, scheduledTime, env, ctx) => handle(module.default, "scheduled", new ScheduledController(cron, scheduledTime), env, ctx),
	};
}
