// Namespaces, IDs and stubs. Go identifies a class by number, and an object by name or hexadecimal
// ID.
function stubClasses(host, { pipelined }) {
	const { Promise } = globalThis;
	const { reject, prototype: { then } } = Promise;
	const objectPrototype = Object.prototype;

	let stubOf, handleOf;

	class DurableObjectId {
		#class;
		#name;
		#hex; // computed on demand for a named ID

		constructor(classNumber, name, hex) {
			this.#class = classNumber;
			this.#name = name;
			this.#hex = hex;
			this.name = name;
			this.jurisdiction = undefined;
		}

		static {
			stubOf = (classNumber, id, key) => {
				if (typeof id !== "object" || id === null || !(#hex in id)) throw new TypeError("get() requires a DurableObjectId, such as the result of idFromName().");
				if (id.#class !== classNumber) throw new TypeError("get called with an object ID that is for a different Durable Object namespace.");
				return host.stub(classNumber, id.#name, id.#hex, key);
			};
		}

		toString() {
			return (this.#hex ??= host.id(this.#class, this.#name));
		}

		equals(other) {
			if (!(other instanceof DurableObjectId)) throw new TypeError("equals() requires a DurableObjectId.");
			return other.toString() === this.toString();
		}
	}

	function call(invoke, method, args) {
		try {
			return invoke(method, args);
		} catch (error) {
			return reject.call(Promise, error);
		}
	}

	// Go makes stubs, and sets their first four fields.
	class DurableObjectStub {
		#invoke;
		#class;
		#name;
		#hex;
		#id;

		get id() {
			return (this.#id ??= new DurableObjectId(this.#class, this.#name, this.#hex));
		}

		get name() {
			return this.#name;
		}

		fetch(input, init) {
			const invoke = this.#invoke;
			return host.fetchThrough((request, hop) => invoke(undefined, request, hop), input, init);
		}

		static {
			handleOf = (stub, caller) => {
				if (typeof stub !== "object" || stub === null || !(#invoke in stub)) throw new TypeError(`${caller}() requires the stub of a Durable Object.`);
				return stub.#invoke;
			};
			// Any other property of a stub is an RPC method.
			Object.setPrototypeOf(this.prototype, new Proxy({ __proto__: null }, {
				__proto__: null,
				get(_, name, stub) {
					if (name in objectPrototype) return objectPrototype[name];
					// A stub must not look like a promise, and JSON.stringify must not call it.
					if (typeof name === "symbol" || name === "then" || name === "toJSON" || !(#invoke in stub)) return undefined;
					const method = (...args) => pipelined(call(stub.#invoke, name, args));
					// Awaiting a member without calling it reads a property.
					method.then = (done, failed) => then.call(call(stub.#invoke, name), done, failed);
					return method;
				},
			}));
		}
	}

	// The option idempotencyKey is an extension, which Cloudflare ignores.
	function keyOf(options) {
		const key = options?.idempotencyKey ?? undefined; // headers.get returns null
		if (key !== undefined && (typeof key !== "string" || key === "")) throw new TypeError("idempotencyKey must be a string that is not empty.");
		return key;
	}

	class DurableObjectNamespace {
		#class;

		constructor(classNumber) {
			this.#class = classNumber;
		}

		idFromName(name) {
			return new DurableObjectId(this.#class, `${name}`);
		}

		idFromString(text) {
			return new DurableObjectId(this.#class, undefined, host.id(this.#class, undefined, `${text}`));
		}

		newUniqueId(options) {
			this.jurisdiction(options?.jurisdiction);
			return new DurableObjectId(this.#class, undefined, host.id(this.#class));
		}

		get(id, options) {
			return stubOf(this.#class, id, keyOf(options));
		}

		getByName(name, options) {
			return host.stub(this.#class, `${name}`, undefined, keyOf(options));
		}

		jurisdiction(name) {
			if (name === undefined || name === null) return this;
			throw new Error("Jurisdiction restrictions are not implemented in Holdfast: choose where its nodes are.");
		}
	}

	// Libraries test for this class to pass a stub by reference.
	class ServiceStub {
		static [Symbol.hasInstance](value) {
			return value instanceof DurableObjectStub;
		}
	}

	tag(DurableObjectId);
	tag(DurableObjectNamespace);
	tag(DurableObjectStub, "DurableObject");

	return {
		DurableObjectId, DurableObjectNamespace, DurableObjectStub, ServiceStub, handleOf,
		namespace: (classNumber) => new DurableObjectNamespace(classNumber),
		stub: new DurableObjectStub(),
	};
}
