// The ctx objects, the base classes for programs, and the entry points that Go calls.
function stateClasses(host, { settle, section, exclusively, listArguments, DurableObjectStorage }, { DurableObjectId, handleOf }, { withArguments }) {
	const { Promise, Set, WebSocketRequestResponsePair } = globalThis;
	const { resolve } = Promise;
	const { isArray } = Array;
	const { isView } = ArrayBuffer;
	const { isSafeInteger } = Number;
	const { apply } = Reflect;
	const { parse, stringify } = JSON;
	const { freeze, hasOwn, prototype: objectPrototype } = Object;
	const reserved = new Set([
		"constructor", "fetch", "connect", "alarm", "webSocketMessage", "webSocketClose", "webSocketError", "beforeDeactivate",
		"webSocketDrop", "webSocketResume",
	]);

	class DurableObjectState {
		#object;

		constructor(object, id) {
			this.#object = object;
			Object.defineProperty(this, "id", { value: id, enumerable: true });
			Object.defineProperty(this, "storage", { value: new DurableObjectStorage(object), enumerable: true });
		}

		get exports() {
			return own;
		}

		get props() {
			return {};
		}

		get identity() {
			return identityOf(host.identity(this.#object));
		}

		getIdentity(socket) {
			return identityOf(host.getIdentity(this.#object, socket));
		}

		waitUntil(promise) {
			keep(this.#object, promise);
		}

		send(stub, method, argument, options) {
			host.send(this.#object, handleOf(stub, "send"), ...durableCall("send", method, argument, options));
		}

		schedule(name, time, method, argument, options) {
			const at = Math.ceil(time instanceof Date ? time.getTime() : time);
			if (typeof name !== "string") throw new TypeError("schedule() requires a name.");
			if (!(at > 0 && at <= 8.64e15)) throw new TypeError("schedule() requires a Date, or milliseconds since 1970.");
			host.schedule(this.#object, name, at, ...durableCall("schedule", method, argument, options));
		}

		unschedule(name) {
			return host.unschedule(this.#object, `${name}`);
		}

		schedules(options) {
			return host.schedules(this.#object, ...listArguments(options))
				.map(([name, time, method, argument]) => ({ name, time, method, argument: parse(argument) }));
		}

		publish(channel, data, options) {
			const { history = 0 } = optionsOf("publish", options, "history");
			if (!isSafeInteger(history)) throw new TypeError("history must be a number of publications.");
			return host.publish(this.#object, nameOf("publish", channel), dataOf("publish", data), history);
		}

		publishState(channel, data, options) {
			const { volatile } = optionsOf("publishState", options, "volatile");
			host.publishState(this.#object, nameOf("publishState", channel), dataOf("publishState", data), volatile);
		}

		position(channel) {
			return host.position(this.#object, nameOf("position", channel));
		}

		presence(channel) {
			const [count, members, more, incomplete] = host.presence(this.#object, nameOf("presence", channel));
			return { count, members: members.map(([id, info]) => ({ id, info: parse(info) })), more, incomplete };
		}

		expel(channel, member) {
			host.expel(this.#object, nameOf("expel", channel), nameOf("expel", member, "member"));
		}

		readmit(channel, member) {
			host.readmit(this.#object, nameOf("readmit", channel), nameOf("readmit", member, "member"));
		}

		deleteChannel(channel) {
			host.deleteChannel(this.#object, nameOf("deleteChannel", channel));
		}

		subscribe(socket, stub, channel, options) {
			const { as, after, member, presence, watchPresence } =
				optionsOf("subscribe", options, "as", "after", "member", "presence", "watchPresence");
			const { epoch, offset } = after ?? { epoch: 0, offset: 0 };
			if (!(isSafeInteger(epoch) && epoch >= 0 && isSafeInteger(offset) && offset >= 0)) {
				throw new TypeError("after must be a result of publish() or position().");
			}
			// Only null selects this object, so that a stub that is undefined by mistake does not.
			host.subscribe(
				this.#object, socket, stub === null ? undefined : handleOf(stub, "subscribe"), nameOf("subscribe", channel),
				as === undefined ? "" : nameOf("subscribe", as, "subscription"), epoch, offset,
				member === undefined ? "" : nameOf("subscribe", member, "member"), presence === undefined ? "" : toJSON(presence), watchPresence,
			);
		}

		unsubscribe(socket, name) {
			host.unsubscribe(this.#object, socket, nameOf("unsubscribe", name, "subscription"));
		}

		subscriptions(socket) {
			return host.subscriptions(this.#object, socket);
		}

		blockConcurrencyWhile(callback) {
			return settle(() => {
				if (typeof callback !== "function") throw new TypeError("blockConcurrencyWhile() requires a function.");
				const object = this.#object;
				return exclusively(object, () => {
					const id = host.block(object);
					return section(callback, (ok, error) => host.unblock(object, id, ok, error));
				});
			});
		}

		abort(reason, options) {
			host.abort(this.#object, reason === undefined ? undefined : String(reason?.message ?? reason), options?.retryAlarm !== false);
		}

		acceptWebSocket(socket, tags) {
			if (tags !== undefined && !isArray(tags)) throw new TypeError("acceptWebSocket() requires an array of tags.");
			host.acceptWebSocket(this.#object, socket, [...new Set((tags ?? []).map(String))]);
		}

		getWebSockets(tag) {
			return host.getWebSockets(this.#object, tag === undefined || tag === null ? undefined : String(tag));
		}

		getTags(socket) {
			return host.getTags(this.#object, socket);
		}

		setWebSocketAutoResponse(pair) {
			if (pair === undefined || pair === null) {
				host.setAutoResponse(this.#object);
				return;
			}
			if (!(pair instanceof WebSocketRequestResponsePair)) {
				throw new TypeError("setWebSocketAutoResponse() requires a WebSocketRequestResponsePair.");
			}
			host.setAutoResponse(this.#object, pair.request, pair.response);
		}

		getWebSocketAutoResponse() {
			const pair = host.getAutoResponse(this.#object);
			return pair === null ? null : new WebSocketRequestResponsePair(pair[0], pair[1]);
		}

		getWebSocketAutoResponseTimestamp(socket) {
			const time = host.getAutoResponseTime(this.#object, socket);
			return time === null ? null : new Date(time);
		}

		// Stored but not enforced: the node has its own handler timeout.
		#eventTimeout = null;

		setHibernatableWebSocketEventTimeout(milliseconds) {
			if (milliseconds > 604800000) throw new Error("Event timeout should not exceed 604800000 ms.");
			this.#eventTimeout = milliseconds ? Number(milliseconds) : null;
		}

		getHibernatableWebSocketEventTimeout() {
			return this.#eventTimeout;
		}
	}

	// The base class of objects that accept RPC.
	class DurableObject {
		constructor(ctx, env) {
			this.ctx = ctx;
			this.env = env;
		}
	}

	class WorkerEntrypoint {
		constructor(ctx, env) {
			this.ctx = ctx;
			this.env = env;
		}
	}

	// Workflows never run. The class exists so that a program that defines one can load.
	class WorkflowEntrypoint {}

	// The script's own classes, by their names.
	const own = {};

	// The assets binding.
	class Fetcher {
		fetch(input, init) {
			return host.fetchThrough(host.file, input, init);
		}

		// Cloudflare does not document this method, but programs use it to read templates.
		unstable_getByPathname(pathname) {
			return settle(() => {
				const file = host.fileAt(`${pathname}`);
				return file && { readableStream: file.body, contentType: file.headers.get("Content-Type"), cacheStatus: "HIT" };
			});
		}
	}

	class ExecutionContext {
		#invocation; // set by Go

		waitUntil(promise) {
			keep(this.#invocation, promise);
		}

		passThroughOnException() {}

		get identity() {
			return identityOf(host.identity(this.#invocation));
		}

		get exports() {
			return own;
		}

		// Libraries store their own values in props. The property is created on first use.
		get props() {
			return (this.props = {});
		}

		set props(value) {
			Object.defineProperty(this, "props", { value, writable: true, enumerable: true, configurable: true });
		}
	}

	// identityOf converts the fields of an identity. They are null for an anonymous client.
	function identityOf(fields) {
		return fields && { issuer: fields[0], subject: fields[1], claims: parse(fields[2]) };
	}

	// keep extends the life of an object or Worker request until a promise is settled. If turnOwner
	// is undefined, the owner of the current turn is used.
	function keep(turnOwner, promise) {
		host.hold(turnOwner, resolve.call(Promise, promise));
	}

	// optionsOf rejects unknown options, because a misspelled one would be ignored.
	function optionsOf(caller, options, ...known) {
		if (typeof (options ??= {}) !== "object") throw new TypeError(`${caller}() takes its options as an object.`);
		for (const name in options) {
			if (!known.includes(name)) throw new TypeError(`${caller}() has no option "${name}": use ${known.join(" or ")}.`);
		}
		return options;
	}

	function nameOf(caller, name, what = "channel") {
		if (typeof name !== "string" || name === "") throw new TypeError(`${caller}() requires the name of a ${what}.`);
		return name;
	}

	function dataOf(caller, data) {
		if (typeof data === "string") return data.toWellFormed();
		if (data instanceof ArrayBuffer || isView(data)) return data;
		throw new TypeError(`${caller}() requires a string or bytes: encode other values first, for example with JSON.stringify().`);
	}

	// durableCall checks and converts the arguments that send and schedule share.
	function durableCall(caller, method, argument, options) {
		const { onFailure = "", retryFor } = optionsOf(caller, options, "onFailure", "retryFor");
		if (typeof method !== "string" || typeof onFailure !== "string") throw new TypeError(`${caller}() takes methods by name.`);
		if (retryFor !== undefined && !(retryFor >= 1 && retryFor <= 9e12)) throw new TypeError("retryFor must be a positive number of milliseconds.");
		return [method, toJSON(argument), onFailure, Math.ceil(retryFor ?? 0)];
	}

	const toJSON = (value) => stringify(value ?? null, fitsJSON);

	// fitsJSON is a replacer that rejects values that JSON would drop, or turn into null or an empty object.
	function fitsJSON(key, value) {
		let type = typeof value === "function" ? "function" : value?.[Symbol.toStringTag];
		if (value instanceof Error) type = "Error";
		else if (value instanceof RegExp) type = "RegExp";
		else if (typeof value === "number" && value - value !== 0) type = `${value}`;
		if (type === undefined) return value;
		throw new TypeError(`This value is sent as JSON, which has no ${type}: convert ${key ? `"${key}"` : "it"} first.`);
	}

	// memberOf returns the method that a stub calls, or the property that it reads. Only prototype
	// members are reachable, and handlers such as alarm cannot be called.
	function memberOf(object, name, reads) {
		if (!(object instanceof DurableObject)) {
			throw new TypeError('The receiving Durable Object does not support RPC, because its class was not declared with ' +
				'`extends DurableObject`. In order to enable RPC, make sure your class extends the special class `DurableObject`, ' +
				'which can be imported from the module "cloudflare:workers".');
		}
		const member = hasOwn(object, name) ? undefined : object[name];
		if (reads && member !== undefined) return member;
		if (typeof member !== "function" || member === objectPrototype[name]) {
			throw new TypeError(`The RPC receiver does not implement the method "${name}".`);
		}
		if (reserved.has(name)) throw new TypeError(`'${name}' is a reserved method and cannot be called over RPC.`);
		return member;
	}

	for (const type of [DurableObjectState, ExecutionContext, Fetcher]) tag(type);
	host.defineUnavailable(ExecutionContext.prototype, "ctx", "abort", "mapVirtualHost");
	host.defineUnavailable(Fetcher.prototype, "Fetcher", "connect");

	return {
		...host.defineUnavailable({}, "cloudflare:workers", "abortIsolate", "withEnv", "withEnvAndExports", "withExports"),
		DurableObject, DurableObjectState, WorkerEntrypoint,
		WorkflowEntrypoint,
		waitUntil: (promise) => keep(undefined, promise),
		files: () => new Fetcher(),
		exports: own,
		context: new ExecutionContext(),
		toJSON,
		parseJSON: (text, frozen) => (frozen ? parse(text, (_, value) => freeze(value)) : parse(text)),
		construct: (Class, object, hex, name, classNumber, env) =>
			new Class(new DurableObjectState(object, new DurableObjectId(classNumber, name, hex)), env),
		// serve calls the Worker: an object or a class with a method fetch.
		serve(module, request, env, ctx) {
			const exported = module.default;
			const worker = typeof exported === "function" ? new exported(ctx, env) : exported;
			if (typeof worker.fetch !== "function") throw new TypeError("Handler does not export a fetch() function.");
			return worker === exported ? worker.fetch(request, env, ctx) : worker.fetch(request);
		},
		memberOf,
		// rpc calls a method for a stub or, without arguments, reads a property.
		rpc: (object, name, args) => withArguments(args, () => {
			const member = memberOf(object, name, args === undefined);
			return args === undefined ? member : apply(member, object, args);
		}),
	};
}
