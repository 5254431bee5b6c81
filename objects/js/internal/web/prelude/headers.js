// Headers. They pass between JavaScript and Go as one string of alternating name and value lines,
// which is safe because neither can contain a newline. The string is parsed on first access.

const headerName = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]+$/;
const badHeaderValue = /[\0\r\n]/;
const setCookie = 'set-cookie';

// A bounded cache from valid names to their lower case.
const checkedNames = new Map();

function nameOfHeader(value) {
	const known = checkedNames.get(value);
	if (known !== undefined) return known;
	const name = `${value}`;
	if (!headerName.test(name)) throw new TypeError('Invalid header name.');
	const lower = name.toLowerCase();
	if (checkedNames.size < 200 && name.length < 100) checkedNames.set(name, lower);
	return lower;
}

const plainHeaderValue = /^[!-~](?:[ -~]*[!-~])?$/;

function valueOfHeader(value) {
	let s = `${value}`;
	if (plainHeaderValue.test(s)) return s;
	s = s.replace(/^[\t\n\r ]+|[\t\n\r ]+$/g, '');
	if (badHeaderValue.test(s)) throw new TypeError('Invalid header value.');
	return s.toWellFormed();
}

class Headers {
	#raw = ''; // the serialized headers, until #map is set
	#map; // name → value; set-cookie maps to an array
	#immutable = false;
	#sorted;

	constructor(init) {
		if (init === undefined) return;
		if (!isObject(init)) throw new TypeError('Headers: the argument must be a Headers object, an array of pairs or an object.');
		if (#raw in init && init[Symbol.iterator] === Headers.prototype[Symbol.iterator]) {
			this.#raw = shared.headerText(init);
			return;
		}
		this.#raw = host.plainHeaders(init, '') ?? '';
		if (this.#raw !== '') return;
		const map = this.#parse();
		for (const [name, value] of headerPairs(init)) appendHeader(map, nameOfHeader(name), valueOfHeader(value));
	}

	static {
		shared.isHeaders = (value) => isObject(value) && #raw in value;
		// headersFrom wraps serialized headers without validating them.
		shared.headersFrom = (raw, immutable) => {
			const headers = new Headers();
			headers.#raw = raw;
			headers.#immutable = immutable;
			return headers;
		};
		shared.headerText = (headers) => {
			const map = headers.#map;
			if (map === undefined) return headers.#raw;
			let result = '';
			for (const [name, value] of map) {
				if (name !== setCookie) {
					result += `${result && '\n'}${name}\n${value}`;
					continue;
				}
				for (const cookie of value) result += `${result && '\n'}${name}\n${cookie}`;
			}
			return result;
		};
		// setType sets the content type unless one is already set.
		shared.setType = (headers, type) => {
			const map = headers.#parse();
			if (type && !map.has('content-type')) map.set('content-type', type);
		};
		shared.headerAt = (headers, i) => (headers.#sorted ??= headers.#sort())[i]?.slice();
	}

	#parse() {
		if (this.#map !== undefined) return this.#map;
		const map = this.#map = new Map();
		if (this.#raw === '') return map;
		const lines = this.#raw.split('\n');
		for (let i = 0; i < lines.length; i += 2) appendHeader(map, lines[i], lines[i + 1]);
		return map;
	}

	#change() {
		if (this.#immutable) throw new TypeError('Can\'t modify immutable headers.');
		this.#sorted = undefined;
		return this.#parse();
	}

	#sort() {
		const pairs = [];
		for (const [name, value] of this.#parse()) {
			if (name === setCookie) for (const cookie of value) pairs.push([name, cookie]);
			else pairs.push([name, value]);
		}
		return pairs.sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
	}

	append(name, value) {
		requireArguments(arguments.length, 2, 'Headers.append');
		name = nameOfHeader(name);
		value = valueOfHeader(value);
		appendHeader(this.#change(), name, value);
	}

	delete(name) {
		requireArguments(arguments.length, 1, 'Headers.delete');
		name = nameOfHeader(name);
		this.#change().delete(name);
	}

	get(name) {
		requireArguments(arguments.length, 1, 'Headers.get');
		const value = this.#parse().get(nameOfHeader(name));
		return value === undefined ? null : typeof value === 'string' ? value : value.join(', ');
	}

	has(name) {
		requireArguments(arguments.length, 1, 'Headers.has');
		return this.#parse().has(nameOfHeader(name));
	}

	set(name, value) {
		requireArguments(arguments.length, 2, 'Headers.set');
		name = nameOfHeader(name);
		value = valueOfHeader(value);
		this.#change().set(name, name === setCookie ? [value] : value);
	}

	getSetCookie() { return (this.#parse().get(setCookie) ?? []).slice(); }

	getAll(name) {
		requireArguments(arguments.length, 1, 'Headers.getAll');
		if (nameOfHeader(name) !== setCookie) throw new TypeError('getAll() can only be used with the header name "Set-Cookie".');
		return this.getSetCookie();
	}

	forEach(callback, self) {
		requireArguments(arguments.length, 1, 'Headers.forEach');
		if (typeof callback !== 'function') throw new TypeError('Headers.forEach: the argument must be a function.');
		for (const [name, value] of this) callback.call(self, value, name, this);
	}
}
pairIterable(Headers, shared.headerAt);
defineInterface(Headers);
const { headersFrom, headerText, isHeaders, setType } = shared;

function appendHeader(map, name, value) {
	const old = map.get(name);
	if (name === setCookie) {
		if (old === undefined) map.set(name, [value]);
		else old.push(value);
		return;
	}
	map.set(name, old === undefined ? value : `${old}, ${value}`);
}

function headerPairs(init) {
	const iterate = init[Symbol.iterator];
	if (iterate === undefined || iterate === null) {
		const pairs = [];
		for (const key of Reflect.ownKeys(init)) {
			if (!Object.getOwnPropertyDescriptor(init, key)?.enumerable) continue;
			pairs.push([nameOfHeader(key), `${init[key]}`]);
		}
		return pairs;
	}
	const pairs = [];
	for (const pair of init) {
		const items = isObject(pair) && pair[Symbol.iterator] ? [...pair] : [];
		if (items.length !== 2) {
			throw new TypeError('To initialize a Headers object from a sequence, each inner sequence must have exactly two elements.');
		}
		pairs.push(items);
	}
	return pairs;
}
