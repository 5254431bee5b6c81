// The storage API. The other .js files hold the rest of the prelude, which runs once in each VM
// before any user code. host holds the Go functions, which user code cannot reach.
//
// Go identifies an object by a number that is kept in private fields, and checks it against the
// object of the current turn.

// tag gives a class the name and the string tag that it has in workerd. Libraries recognize bindings by them.
function tag(Class, name = Class.name) {
	Object.defineProperty(Class, "name", { value: name });
	Object.defineProperty(Class.prototype, Symbol.toStringTag, { value: name, configurable: true });
}

export default function (host) {
	const { resolve, reject } = Promise;
	const then = Promise.prototype.then;
	const isArray = Array.isArray;
	const { apply } = Reflect;

	// settle calls f as if it were an async function, at a lower cost.
	function settle(f) {
		try {
			return resolve.call(Promise, f());
		} catch (error) {
			return reject.call(Promise, error);
		}
	}

	// failWrite rejects the promise of a write. If the rejection is not handled, the object is
	// reset.
	function failWrite(error) {
		host.writeFailed(error);
		return reject.call(Promise, error);
	}

	// write is like settle(), but is used for operations that change storage.
	function write(f) {
		try {
			return resolve.call(Promise, f());
		} catch (error) {
			return failWrite(error);
		}
	}

	// exclusively queues f. It runs once the object has no other runnable code, and the
	// transactions and critical sections ahead of it have ended.
	const exclusively = (object, f) => then.call(new Promise((start) => host.enqueue(object, start)), f);

	function toMap(pairs) {
		const map = new Map();
		for (let i = 0; i < pairs.length; i += 2) map.set(pairs[i], pairs[i + 1]);
		return map;
	}

	function listArguments(options) {
		const { start, startAfter, end, prefix, reverse, limit } = options ?? {};
		if (start !== undefined && startAfter !== undefined) {
			throw new TypeError("list() cannot be called with both start and startAfter values.");
		}
		if (limit !== undefined && !(limit > 0)) throw new TypeError("List limit must be positive.");
		const text = (value) => (value === undefined || value === null ? undefined : String(value));
		return [text(start), text(startAfter), text(end), text(prefix), !!reverse, Math.trunc(limit ?? 0)];
	}

	const list = (object, options) => toMap(host.list(object, ...listArguments(options)));

	function put(object, key, value) {
		if (value === undefined) throw new TypeError("put() called with undefined value.");
		host.put(object, `${key}`, value);
	}

	const remove = (object, key) => host.deleteMany(object, [`${key}`]) === 1;

	// The methods shared by storage and transactions. use returns the object's number, or throws if
	// the transaction has ended.
	class Operations {
		#use;

		constructor(use) {
			this.#use = use;
		}

		// Single-key get and put are the hot path, so Go creates their promises.
		get(key) {
			try {
				const object = this.#use("get()");
				if (typeof key === "string") return host.promiseGet(object, key);
				return isArray(key) ? resolve.call(Promise, toMap(host.getMany(object, key.map(String)))) : host.promiseGet(object, `${key}`);
			} catch (error) {
				return reject.call(Promise, error);
			}
		}

		put(key, value) {
			try {
				if (typeof key === "string" && value !== undefined) return host.promisePut(this.#use("put()"), key, value);
			} catch (error) {
				return failWrite(error);
			}
			return write(() => {
				const object = this.#use("put()");
				if (typeof key !== "object" || key === null || isArray(key)) return put(object, key, value);
				if (value !== undefined && typeof value !== "object") {
					throw new TypeError("put() may only be called with a single key-value pair and optional options as put(key, value, options) " +
						"or with multiple key-value pairs and optional options as put(entries, options)");
				}
				const pairs = [];
				for (const name of Object.keys(key)) {
					const each = key[name];
					if (each !== undefined) pairs.push(name, each);
				}
				host.putMany(object, pairs);
			});
		}

		delete(key) {
			return write(() => {
				const object = this.#use("delete()");
				if (isArray(key)) return host.deleteMany(object, key.map(String));
				return remove(object, key);
			});
		}

		list(options) {
			return settle(() => list(this.#use("list()"), options));
		}

		getAlarm() {
			return settle(() => host.getAlarm(this.#use("getAlarm()")));
		}

		setAlarm(time) {
			return write(() => {
				const object = this.#use("setAlarm()");
				const at = time instanceof Date ? time.getTime() : Number(time);
				if (!(at > 0)) throw new TypeError("setAlarm() cannot be called with an alarm time <= 0");
				host.setAlarm(object, at);
			});
		}

		deleteAlarm() {
			return write(() => host.deleteAlarm(this.#use("deleteAlarm()")));
		}
	}

	class DurableObjectTransaction extends Operations {
		#txnState;

		constructor(object, txnState) {
			super((method) => {
				if (txnState.rolledBack) throw new Error(`Cannot ${method} on rolled back transaction`);
				if (txnState.over) {
					throw new Error(`Cannot call ${method} on transaction that has already committed: ` +
						"did you move `txn` outside of the closure?");
				}
				return object;
			});
			this.#txnState = txnState;
		}

		rollback() {
			if (!this.#txnState.over) this.#txnState.rollback();
		}

		deleteAll() {
			throw new Error("Cannot call deleteAll() within a transaction");
		}
	}

	// section runs f and calls end with its outcome before the returned promise settles.
	function section(f, end) {
		let promise;
		try {
			promise = resolve.call(Promise, f());
		} catch (error) {
			promise = reject.call(Promise, error);
		}
		return then.call(
			promise,
			(value) => {
				end(true);
				return value;
			},
			(error) => {
				end(false, error);
				throw error;
			},
		);
	}

	function transact(object, callback, reject) {
		const transaction = host.begin(object, (error) => {
			txnState.over = txnState.rolledBack = true;
			reject(error);
		});
		const txnState = {
			over: false,
			rolledBack: false,
			rollback() {
				txnState.over = txnState.rolledBack = true;
				host.end(object, transaction, false);
			},
		};
		const txn = new DurableObjectTransaction(object, txnState);
		return section(() => callback(txn), (ok) => {
			if (txnState.over) return;
			txnState.over = true;
			txnState.rolledBack = !ok;
			host.end(object, transaction, ok);
		});
	}

	// The synchronous key-value API.
	class SyncKvStorage {
		#object;

		constructor(object) {
			this.#object = object;
		}

		get(key) {
			return host.get(this.#object, `${key}`);
		}

		put(key, value) {
			host.put(this.#object, `${key}`, value); // unlike storage.put, it accepts undefined
		}

		delete(key) {
			return remove(this.#object, key);
		}

		list(options) {
			return list(this.#object, options).entries();
		}
	}

	const iterator = (next) => Object.assign(Object.create(Iterator.prototype), { next });

	// The rows of a completed statement. All iterators share one position.
	class SqlStorageCursor {
		#rows;
		#next = 0;

		constructor(result) {
			this.columnNames = result[0];
			this.#rows = result[1];
			this.rowsRead = result[2];
			this.rowsWritten = result[3];
		}

		#named(values) {
			const row = {};
			const names = this.columnNames;
			for (let i = 0; i < values.length; i++) row[names[i]] = values[i];
			return row;
		}

		#take(raw) {
			if (this.#next === this.#rows.length) return { done: true, value: undefined };
			const values = this.#rows[this.#next++];
			return { done: false, value: raw ? values : this.#named(values) };
		}

		next() {
			return this.#take(false);
		}

		toArray() {
			const rows = [];
			while (this.#next < this.#rows.length) rows[rows.length] = this.#named(this.#rows[this.#next++]);
			return rows;
		}

		one() {
			const rows = this.toArray();
			if (rows.length === 1) return rows[0];
			throw new Error(`Expected exactly one result from SQL query, but got ${rows.length === 0 ? "no" : "multiple"} results.`);
		}

		raw() {
			return iterator(() => this.#take(true));
		}

		close() {
			this.#next = this.#rows.length;
		}

		[Symbol.dispose]() {
			this.close();
		}

		[Symbol.iterator]() {
			return iterator(() => this.next());
		}
	}

	// toBinding converts a parameter to a number, string, byte array or null.
	function toBinding(value) {
		if (value === undefined || value === null) return null;
		if (typeof value === "bigint") throw new TypeError("Cannot convert a BigInt value to a number");
		if (typeof value === "number" || value instanceof ArrayBuffer || ArrayBuffer.isView(value)) return value;
		return `${value}`;
	}

	class SqlStorage {
		#object;

		constructor(object) {
			this.#object = object;
		}

		exec(query, ...bindings) {
			const args = [this.#object, `${query}`]; // no spread: it costs more than a short statement
			for (let i = 0; i < bindings.length; i++) args[i + 2] = toBinding(bindings[i]);
			return new SqlStorageCursor(apply(host.execute, undefined, args));
		}

		get databaseSize() {
			return host.databaseSize(this.#object);
		}
	}

	class DurableObjectStorage extends Operations {
		#object;
		#sql;
		#kv;

		constructor(object) {
			super(() => object);
			this.#object = object;
		}

		deleteAll() {
			return write(() => host.deleteAll(this.#object));
		}

		sync() {
			return settle(() => host.sync(this.#object));
		}

		// Transactions run one at a time. One that is started within another's callback is nested
		// in it.
		transaction(callback) {
			return settle(() => {
				if (typeof callback !== "function") throw new TypeError("transaction() requires a function.");
				return exclusively(this.#object, () => new Promise((resolve, reject) => {
					// Calling resolve(transact(...)) would prevent Go from rejecting the promise
					// later.
					then.call(transact(this.#object, callback, reject), resolve, reject);
				}));
			});
		}

		// As in workerd, only the synchronous part of an async callback is in the transaction.
		transactionSync(callback) {
			if (typeof callback !== "function") throw new TypeError("transactionSync() requires a function.");
			const object = this.#object;
			const transaction = host.begin(object);
			let ok = false;
			try {
				const value = callback();
				ok = true;
				return value;
			} finally {
				host.end(object, transaction, ok);
			}
		}

		get sql() {
			return (this.#sql ??= new SqlStorage(this.#object));
		}

		get kv() {
			return (this.#kv ??= new SyncKvStorage(this.#object));
		}
	}
	const bookmarks = host.defineUnavailable({}, "storage", "getCurrentBookmark", "getBookmarkForTime", "onNextSessionRestoreBookmark");
	for (const [name, fail] of Object.entries(bookmarks)) DurableObjectStorage.prototype[name] = Object.assign(() => settle(fail), fail);
	for (const type of [DurableObjectStorage, DurableObjectTransaction, SqlStorage, SyncKvStorage]) tag(type);
	tag(SqlStorageCursor, "Cursor");

	const rpc = targetClasses(host);
	const stubs = stubClasses(host, rpc);
	const state = stateClasses(host, { settle, section, exclusively, listArguments, DurableObjectStorage }, stubs, rpc);
	const { DurableObjectId, DurableObjectNamespace, DurableObjectStub } = stubs, { DurableObjectState } = state;
	const types = { DurableObjectId, DurableObjectNamespace, DurableObjectStub, DurableObjectState, DurableObjectStorage, DurableObjectTransaction };
	for (const [name, type] of Object.entries(types)) {
		Object.defineProperty(globalThis, name, { value: type, writable: true, configurable: true });
		host.opaque(type.prototype, name);
	}
	const compatibilityFlags = Object.freeze(Object.fromEntries(host.flags().split(" ").filter(Boolean).map((flag) => [flag, true])));
	Object.defineProperty(globalThis, "Cloudflare", { value: { compatibilityFlags }, writable: true, configurable: true });
	let stores; // defined on first use, so that a script without stores does not pay for them
	return { ...rpc, ...stubs, ...state, ...entrypointFunctions(host, state, rpc), store: (kind, call) => new (stores ??= storeClasses())[kind](call) };
}
