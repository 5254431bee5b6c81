// URL and URLSearchParams. The parser is in Go and returns the components as an array; see
// urlParts.

class URL {
	#parts;
	#query;

	constructor(url, base) {
		this.#parts = host.parseURL(`${url}`.toWellFormed(), base === undefined ? undefined : toUSVString(base));
		if (this.#parts === undefined) {
			const error = new TypeError('Invalid URL string.');
			error.code = 'ERR_INVALID_URL';
			error.input = `${url}`;
			throw error;
		}
	}

	static canParse(url, base) {
		requireArguments(arguments.length, 1, 'URL.canParse');
		return host.parseURL(toUSVString(url), base === undefined ? undefined : toUSVString(base)) !== undefined;
	}

	static parse(url, base) {
		requireArguments(arguments.length, 1, 'URL.parse');
		return URL.canParse(url, base) ? new URL(url, base) : null;
	}

	static createObjectURL() { throw unsupportedError('URL.createObjectURL'); }
	static revokeObjectURL() { throw unsupportedError('URL.revokeObjectURL'); }

	static #change(url, name, value) {
		const parts = host.changeURL(url.#parts[0], name, toUSVString(value));
		if (parts === undefined) return false;
		url.#parts = parts;
		if (url.#query && (name === 'href' || name === 'search')) shared.fillQuery(url.#query, url.search);
		return true;
	}

	static {
		// A URLSearchParams calls setSearch after every change.
		shared.setSearch = (url, search) => { url.#parts = host.changeURL(url.#parts[0], 'search', search); };
	}

	get href() { return this.#parts[0]; }
	set href(value) { if (!URL.#change(this, 'href', value)) throw new TypeError('Invalid URL string.'); }
	get protocol() { return this.#parts[1]; }
	set protocol(value) { URL.#change(this, 'protocol', value); }
	get username() { return this.#parts[2]; }
	set username(value) { URL.#change(this, 'username', value); }
	get password() { return this.#parts[3]; }
	set password(value) { URL.#change(this, 'password', value); }
	get host() { return this.#parts[4]; }
	set host(value) { URL.#change(this, 'host', value); }
	get hostname() { return this.#parts[5]; }
	set hostname(value) { URL.#change(this, 'hostname', value); }
	get port() { return this.#parts[6]; }
	set port(value) { URL.#change(this, 'port', value); }
	get pathname() { return this.#parts[7]; }
	set pathname(value) { URL.#change(this, 'pathname', value); }
	get search() { return this.#parts[8]; }
	set search(value) { URL.#change(this, 'search', value); }
	get hash() { return this.#parts[9]; }
	set hash(value) { URL.#change(this, 'hash', value); }
	get origin() { return this.#parts[10]; }
	get searchParams() { return this.#query ??= shared.queryOf(this, this.search); }
	toString() { return this.#parts[0]; }
	toJSON() { return this.#parts[0]; }
}
defineInterface(URL);

class URLSearchParams {
	#list; // alternating names and values
	#url; // the URL to update, if any

	constructor(init = '') {
		if (isObject(init)) {
			this.#list = pairsOf(init);
			return;
		}
		const query = toUSVString(init);
		this.#list = host.parseForm(query.startsWith('?') ? query.slice(1) : query);
	}

	static {
		shared.queryOf = (url, search) => {
			const query = new URLSearchParams(search);
			query.#url = url;
			return query;
		};
		shared.fillQuery = (query, search) => { query.#list = host.parseForm(search.slice(1)); };
	}

	#changed() { if (this.#url) shared.setSearch(this.#url, this.toString()); }

	get size() { return this.#list.length / 2; }

	append(name, value) {
		requireArguments(arguments.length, 2, 'URLSearchParams.append');
		this.#list.push(toUSVString(name), toUSVString(value));
		this.#changed();
	}

	delete(name, value) {
		requireArguments(arguments.length, 1, 'URLSearchParams.delete');
		name = toUSVString(name);
		if (value !== undefined) value = toUSVString(value);
		this.#keep((n, v) => n !== name || (value !== undefined && v !== value));
		this.#changed();
	}

	#keep(wanted) {
		const list = this.#list;
		let n = 0;
		for (let i = 0; i < list.length; i += 2) {
			if (!wanted(list[i], list[i + 1])) continue;
			list[n++] = list[i];
			list[n++] = list[i + 1];
		}
		list.length = n;
	}

	get(name) {
		requireArguments(arguments.length, 1, 'URLSearchParams.get');
		name = toUSVString(name);
		for (let i = 0; i < this.#list.length; i += 2) if (this.#list[i] === name) return this.#list[i + 1];
		return null;
	}

	getAll(name) {
		requireArguments(arguments.length, 1, 'URLSearchParams.getAll');
		name = toUSVString(name);
		const values = [];
		for (let i = 0; i < this.#list.length; i += 2) if (this.#list[i] === name) values.push(this.#list[i + 1]);
		return values;
	}

	has(name, value) {
		requireArguments(arguments.length, 1, 'URLSearchParams.has');
		const values = this.getAll(name);
		return value === undefined ? values.length > 0 : values.includes(toUSVString(value));
	}

	set(name, value) {
		requireArguments(arguments.length, 2, 'URLSearchParams.set');
		name = toUSVString(name);
		value = toUSVString(value);
		const at = this.#list.findIndex((n, i) => i % 2 === 0 && n === name);
		if (at < 0) {
			this.#list.push(name, value);
		} else {
			let first = true;
			this.#list[at + 1] = value;
			this.#keep((n) => n !== name || (first && !(first = false)));
		}
		this.#changed();
	}

	sort() {
		const pairs = [];
		for (let i = 0; i < this.#list.length; i += 2) pairs.push([this.#list[i], this.#list[i + 1]]);
		pairs.sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
		this.#list = pairs.flat();
		this.#changed();
	}

	forEach(callback, self) {
		requireArguments(arguments.length, 1, 'URLSearchParams.forEach');
		if (typeof callback !== 'function') throw new TypeError('URLSearchParams.forEach: the argument must be a function.');
		for (const [name, value] of this) callback.call(self, value, name, this);
	}

	toString() {
		let result = '';
		for (let i = 0; i < this.#list.length; i += 2) {
			result += `${i ? '&' : ''}${formEncode(this.#list[i])}=${formEncode(this.#list[i + 1])}`;
		}
		return result;
	}

	static { shared.pairAt = (query, i) => (2 * i < query.#list.length ? [query.#list[2 * i], query.#list[2 * i + 1]] : undefined); }
}
pairIterable(URLSearchParams, shared.pairAt);
defineInterface(URLSearchParams);

// pairIterable makes a class iterable over the pairs that at(object, i) returns. The iterators are
// live: they reflect later changes.
function pairIterable(Class, at) {
	const prototype = Object.create(Object.getPrototypeOf(Object.getPrototypeOf([][Symbol.iterator]())));
	const states = new WeakMap();
	defineHidden(prototype, 'next', function next() {
		const state = states.get(this);
		if (state === undefined) throw new TypeError('Illegal invocation');
		const pair = at(state.object, state.i);
		if (pair === undefined) return { value: undefined, done: true };
		state.i++;
		return { value: state.kind < 0 ? pair : pair[state.kind], done: false };
	});
	Object.defineProperty(prototype, 'next', { __proto__: null, enumerable: true });
	Object.defineProperty(prototype, Symbol.toStringTag, { __proto__: null, value: `${Class.name} Iterator`, configurable: true });
	const iterate = (object, kind) => {
		at(object, 0); // brand check
		const iterator = Object.create(prototype);
		states.set(iterator, { __proto__: null, object, kind, i: 0 });
		return iterator;
	};
	defineHidden(Class.prototype, 'entries', function entries() { return iterate(this, -1); });
	defineHidden(Class.prototype, 'keys', function keys() { return iterate(this, 0); });
	defineHidden(Class.prototype, 'values', function values() { return iterate(this, 1); });
	defineHidden(Class.prototype, Symbol.iterator, Class.prototype.entries);
}

// pairsOf converts a sequence or record to a list of alternating names and values.
function pairsOf(init) {
	const list = [];
	if (init[Symbol.iterator] !== undefined && init[Symbol.iterator] !== null) {
		for (const pair of init) {
			if (!isObject(pair) || typeof pair[Symbol.iterator] !== 'function') throw new TypeError('Each pair must be a sequence of two items.');
			const [...items] = pair;
			if (items.length !== 2) throw new TypeError('Each pair must have exactly two items.');
			list.push(toUSVString(items[0]), toUSVString(items[1]));
		}
		return list;
	}
	const seen = new Map();
	for (const key of Reflect.ownKeys(init)) {
		if (!Object.getOwnPropertyDescriptor(init, key)?.enumerable) continue;
		seen.set(toUSVString(key), toUSVString(init[key]));
	}
	for (const [name, value] of seen) list.push(name, value);
	return list;
}

const plainForm = /^[\w\-.*]*$/;

const formEncode = (s) => (plainForm.test(s) ? s : host.encodeForm(s));
