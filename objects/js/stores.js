// The bindings of KV namespaces and D1 databases. Each has a function call(operation, json,
// data) that reaches its object; package builtin has the other side.
function storeClasses() {
	const { parse, stringify } = JSON;
	const { isArray } = Array;

	// Cloudflare truncates numeric options to 32-bit integers.
	function integer(value) {
		if (value === undefined || value === null) return undefined;
		const n = Math.trunc(Number(value)) || 0;
		if (n < -(2 ** 31) || n >= 2 ** 31) throw new TypeError("Value out of range. Must be between -2147483648 and 2147483647 (inclusive).");
		return n;
	}

	function checkedKey(key) {
		const name = `${key}`;
		if (name === "") throw new TypeError("Key name cannot be empty.");
		if (name === "." || name === "..") throw new TypeError(`"${name}" is not allowed as a key name.`);
		return name;
	}

	const text = (bytes) => new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
	const readers = {
		__proto__: null,
		text,
		json: (bytes) => parse(text(bytes)),
		arrayBuffer: (bytes) => bytes,
		stream: (bytes) => new Response(bytes).body,
	};

	class KvNamespace {
		#call;

		constructor(call) {
			this.#call = call;
		}

		async #send(name, operation, request, data) {
			const response = await this.#call(operation, stringify(request), data);
			const { status, error } = response[0];
			if (error !== undefined) throw new Error(`KV ${name} failed: ${status} ${error}`);
			return response;
		}

		// #read returns the value and metadata of each key, or null if it is missing.
		async #read(name, keys, options, types) {
			const type = (typeof options === "string" ? options : options?.type) ?? "text";
			if (!(type in readers)) throw new TypeError('Unknown response type. Possible types are "text", "arrayBuffer", "json", and "stream".');
			if (types && !types.includes(type)) throw new Error(`KV ${name} failed: 400 "${type}" is not a valid type. Use "json" or "text"`);
			const [{ items }, data] = await this.#send(name, "get", { keys });
			let offset = 0;
			return items.map((item) => item && {
				value: readers[type](data.slice(offset, offset += item.bytes)),
				metadata: parse(item.metadata ?? "null"),
			});
		}

		async #readMany(keys, options, select) {
			keys = keys.map(String);
			const items = await this.#read("GET_BULK", keys, options, ["text", "json"]);
			return new Map(keys.map((key, i) => [key, items[i] && select(items[i])]));
		}

		async get(key, options) {
			if (isArray(key)) return this.#readMany(key, options, (item) => item.value);
			const [item] = await this.#read("GET", [checkedKey(key)], options);
			return item && item.value;
		}

		async getWithMetadata(key, options) {
			if (isArray(key)) return this.#readMany(key, options, (item) => item);
			const [item] = await this.#read("GET", [checkedKey(key)], options);
			return { value: null, metadata: null, ...item, cacheStatus: null };
		}

		async put(key, value, options) {
			const request = {
				key: checkedKey(key),
				expiration: integer(options?.expiration),
				ttl: integer(options?.expirationTtl),
				metadata: stringify(options?.metadata ?? undefined),
			};
			if (typeof value !== "object" || value === null) {
				value = new TextEncoder().encode(`${value}`);
			} else if (!(value instanceof ArrayBuffer || ArrayBuffer.isView(value))) {
				if (!(value instanceof ReadableStream)) {
					throw new TypeError("KV put() accepts only strings, ArrayBuffers, ArrayBufferViews, and ReadableStreams as values.");
				}
				value = await new Response(value).arrayBuffer();
			}
			await this.#send("PUT", "put", request, value);
		}

		async delete(key) {
			await this.#send("DELETE", "delete", { key: checkedKey(key) });
		}

		async list(options) {
			const request = { prefix: `${options?.prefix ?? ""}`, cursor: `${options?.cursor ?? ""}`, limit: integer(options?.limit) };
			const [{ items, cursor }] = await this.#send("GET", "list", request);
			const keys = items.map(({ name, expiration, metadata }) => ({
				name, ...(expiration && { expiration }), ...(metadata && { metadata: parse(metadata) }),
			}));
			return { keys, list_complete: cursor === "", ...(cursor && { cursor }), cacheStatus: null };
		}
	}

	const d1Error = (code, message) => new Error(`${code}: ${message}`, { cause: new Error(message) });

	function parameter(value) {
		if (value === null || typeof value === "number" || typeof value === "string") return value;
		if (typeof value === "boolean") return value ? 1 : 0;
		if (value instanceof ArrayBuffer) return Array.from(new Uint8Array(value));
		if (ArrayBuffer.isView(value)) return Array.from(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
		if (isArray(value) && value.every((n) => typeof n === "number" && n >= 0 && n < 256)) return value.map(Math.trunc);
		throw d1Error("D1_TYPE_ERROR", `Type '${typeof value}' not supported for value '${String(value)}'`);
	}

	// query runs statements in one transaction.
	async function query(call, statements) {
		const [{ results, error }] = await call("query", stringify({ statements }));
		if (error !== undefined) throw d1Error("D1_ERROR", error);
		return results;
	}

	const named = (columns, row) => Object.fromEntries(row.map((value, i) => [columns[i], value]));
	const d1Result = ({ columns, rows, meta }) => ({ success: true, meta, results: rows.map((row) => named(columns, row)) });

	// The properties statement and params are public on Cloudflare too, and libraries read them.
	class D1PreparedStatement {
		#call;

		constructor(call, statement, params) {
			this.#call = call;
			this.statement = statement;
			this.params = params;
		}

		async #execute() {
			return (await query(this.#call, [{ sql: this.statement, params: this.params }]))[0];
		}

		bind(...values) {
			return new D1PreparedStatement(this.#call, this.statement, values.map(parameter));
		}

		async first(column) {
			const { columns, rows } = await this.#execute();
			if (rows.length === 0) return null;
			const row = named(columns, rows[0]);
			if (column === undefined) return row;
			if (row[column] === undefined) throw new Error(`D1_COLUMN_NOTFOUND: Column not found (${column})`, { cause: new Error("Column not found") });
			return row[column];
		}

		async all() {
			return d1Result(await this.#execute());
		}

		async run() {
			return d1Result(await this.#execute());
		}

		async raw(options) {
			const { columns, rows } = await this.#execute();
			return options?.columnNames ? [columns, ...rows] : rows;
		}
	}

	class D1Queries {
		#call;

		constructor(call) {
			this.#call = call;
		}

		prepare(sql) {
			return new D1PreparedStatement(this.#call, `${sql}`, []);
		}

		async batch(statements) {
			if (statements.length === 0) throw d1Error("D1_ERROR", "No SQL statements detected.");
			return (await query(this.#call, statements.map((s) => ({ sql: s.statement, params: s.params })))).map(d1Result);
		}
	}

	// Every query sees all earlier writes, so a session needs no bookmark.
	class D1DatabaseSession extends D1Queries {
		getBookmark() {
			return null;
		}
	}

	class D1Database extends D1Queries {
		#call;

		constructor(call) {
			super(call);
			this.#call = call;
		}

		withSession() {
			return new D1DatabaseSession(this.#call);
		}

		// As on Cloudflare, each line must have complete statements.
		async exec(script) {
			const began = Date.now();
			const statements = `${script}`.trim().split("\n").map((sql, i) => ({ sql, line: i + 1 })).filter(({ sql }) => !/^\s*(--|$)/.test(sql));
			const [{ error, statement }] = await this.#call("query", stringify({ statements, discard: true }));
			if (error === undefined) return { count: statements.length, duration: Date.now() - began };
			const failed = statements[statement - 1];
			throw d1Error("D1_EXEC_ERROR", failed ? `Error in line ${failed.line}: ${failed.sql}: ${error}` : error);
		}

		async dump() {
			throw d1Error("D1_DUMP_ERROR", "dump() is not supported. Export the database with 'holdfast sql export'.");
		}
	}

	tag(KvNamespace);

	return { kv: KvNamespace, d1: D1Database };
}
