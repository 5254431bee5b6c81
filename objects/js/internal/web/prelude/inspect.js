// Formats values like Node's util.inspect, limited to three levels, 100 items per collection and 16
// KiB.

const maxDepth = 3;
const maxItems = 100;
const maxText = 16384;
const lineLength = 76;
const plainKey = /^[a-zA-Z_$][\w$]*$/;

// The getters to print for classes that keep their state in private fields.
const printedGetters = new Map([
	[URL, ['href', 'origin', 'protocol', 'username', 'password', 'host', 'hostname', 'port', 'pathname', 'search', 'searchParams', 'hash']],
	[Request, ['method', 'url', 'headers', 'redirect', 'bodyUsed']],
	[Response, ['status', 'statusText', 'headers', 'ok', 'redirected', 'url', 'bodyUsed']],
	[AbortSignal, ['aborted', 'reason']],
	[Event, ['type', 'defaultPrevented', 'cancelable', 'timeStamp']],
]);

const quote = (s) => {
	const mark = !s.includes('\'') ? '\'' : !s.includes('"') ? '"' : !s.includes('`') ? '`' : '\'';
	const escaped = s.replace(/[\0-\x1F\x7F\\]/g, (c) => escapes[c] ?? `\\x${c.charCodeAt(0).toString(16).padStart(2, '0').toUpperCase()}`);
	return mark + (mark === '\'' ? escaped.replaceAll('\'', '\\\'') : escaped) + mark;
};
const escapes = { __proto__: null, '\n': '\\n', '\t': '\\t', '\r': '\\r', '\b': '\\b', '\f': '\\f', '\v': '\\v', '\\': '\\\\' };

class Inspector {
	#path = []; // the ancestors of the current object
	#circular = new Map();
	#size = 0;
	#deepest = 0;

	constructor(depth) { this.depth = depth; }

	format(value) {
		const s = this.#primitive(value) ?? this.#object(value);
		this.#size += s.length;
		return s;
	}

	#primitive(value) {
		switch (typeof value) {
			case 'string': return quote(value.length > maxText ? `${value.slice(0, maxText)}…` : value);
			case 'number': return Object.is(value, -0) ? '-0' : `${value}`;
			case 'bigint': return `${value}n`;
			case 'symbol': case 'undefined': case 'boolean': return String(value);
			case 'object': return value === null ? 'null' : undefined;
		}
		return undefined;
	}

	#object(value) {
		if (this.#path.includes(value)) {
			if (!this.#circular.has(value)) this.#circular.set(value, this.#circular.size + 1);
			return `[Circular *${this.#circular.get(value)}]`;
		}
		const name = className(value);
		if (this.#path.length > this.depth) return Array.isArray(value) ? '[Array]' : `[${name || 'Object: null prototype'}]`;
		if (this.#size > maxText) return '…';
		this.#path.push(value);
		this.#deepest = Math.max(this.#deepest, this.#path.length);
		let s;
		try {
			s = this.#body(value, name);
		} catch (error) {
			s = `[${name}: ${error?.message}]`; // a getter or proxy trap threw
		}
		this.#path.pop();
		const number = this.#circular.get(value);
		return number === undefined ? s : `<ref *${number}> ${s}`;
	}

	#body(value, name) {
		if (typeof value === 'function') return this.#wrap(functionTitle(value), this.#properties(value));
		if (value instanceof Error) return this.#error(value);
		if (Array.isArray(value)) return this.#wrap(name === 'Array' ? '' : `${name}(${value.length})`, this.#items(value, value.length), '[', ']');
		if (value instanceof Date) return isNaN(value) ? 'Invalid Date' : value.toISOString();
		if (value instanceof RegExp) return this.#wrap(String(value), this.#properties(value));
		if (value instanceof Map) {
			const entries = this.#formatEach(value.entries(), value.size, ([k, v]) => `${this.format(k)} => ${this.format(v)}`);
			return this.#wrap(`${name}(${value.size})`, entries, '{', '}', true);
		}
		if (value instanceof Set) return this.#wrap(`${name}(${value.size})`, this.#formatEach(value.values(), value.size, (v) => this.format(v)), '{', '}', true);
		if (value instanceof Promise) return `${name} { … }`;
		if (value instanceof WeakMap || value instanceof WeakSet) return `${name} { <items unknown> }`;
		if (ArrayBuffer.isView(value) && !(value instanceof DataView)) {
			return this.#wrap(`${name}(${value.length})`, this.#items(value, value.length), '[', ']');
		}
		if (value instanceof ArrayBuffer) {
			const bytes = new Uint8Array(value, 0, Math.min(50, value.byteLength));
			const more = value.byteLength > 50 ? ` ... ${value.byteLength - 50} more bytes` : '';
			return `${name} { [Uint8Contents]: <${Array.from(bytes, (b) => b.toString(16).padStart(2, '0')).join(' ')}${more}>, byteLength: ${value.byteLength} }`;
		}
		for (const Class of [Number, String, globalThis.Boolean, BigInt, Symbol]) {
			if (value instanceof Class) return `[${Class.name}: ${this.format(value.valueOf())}]`;
		}
		if (isHeaders(value) || value instanceof URLSearchParams) {
			return this.#wrap(name, [...value].map(([k, v]) => `${plainKey.test(k) ? k : quote(k)}: ${quote(v)}`), '{', '}', true);
		}
		for (const [Class, keys] of printedGetters) {
			if (value instanceof Class) return this.#wrap(name, [...keys.map((key) => `${key}: ${this.format(value[key])}`), ...this.#properties(value)]);
		}
		return this.#wrap(name === 'Object' ? '' : name || '[Object: null prototype]', this.#properties(value), '{', '}', true);
	}

	#formatEach(iterator, size, format) {
		const lines = [];
		for (const item of iterator) {
			if (lines.length === maxItems || this.#size > maxText) {
				lines.push(moreItems(size - lines.length));
				break;
			}
			lines.push(format(item));
		}
		return lines;
	}

	#items(array, length) {
		const lines = [];
		let holes = 0;
		const flush = () => {
			if (holes) lines.push(`<${holes} empty item${holes > 1 ? 's' : ''}>`);
			holes = 0;
		};
		for (let i = 0; i < length; i++) {
			if (lines.length === maxItems || this.#size > maxText) {
				lines.push(moreItems(length - i));
				return lines;
			}
			if (!(i in array)) {
				holes++;
				if (holes > maxItems * maxItems) {
					lines.push(moreItems(length - i + holes - 1));
					return lines;
				}
				continue;
			}
			flush();
			lines.push(this.format(array[i]));
		}
		flush();
		return [...lines, ...this.#properties(array, true)];
	}

	#properties(value, noIndices) {
		const lines = [];
		for (const key of Reflect.ownKeys(value)) {
			if (noIndices && typeof key === 'string' && /^\d+$/.test(key)) continue;
			const property = Object.getOwnPropertyDescriptor(value, key);
			if (!property?.enumerable) continue;
			if (lines.length === maxItems || this.#size > maxText) return [...lines, '…'];
			const title = typeof key === 'symbol' ? `[${String(key)}]` : plainKey.test(key) ? key : quote(key);
			lines.push(`${title}: ${property.get ? property.set ? '[Getter/Setter]' : '[Getter]' : property.set ? '[Setter]' : this.format(property.value)}`);
		}
		return lines;
	}

	#error(error) {
		const frames = framesOf(error).trimEnd();
		const s = frames === '' ? `[${titleOf(error)}]` : `${titleOf(error)}\n${frames}`;
		const lines = this.#properties(error).filter((line) => !/^(stack|message|name): /.test(line));
		if (Object.hasOwn(error, 'cause')) lines.push(`[cause]: ${this.format(error.cause)}`);
		if (Array.isArray(error.errors)) lines.push(`[errors]: ${this.format(error.errors)}`);
		return lines.length === 0 ? s : this.#wrap(s, lines);
	}

	// #wrap puts lines between braces: on one line if they are short and at most three levels deep.
	#wrap(title, lines, open = '{', close = '}', always = false) {
		const depth = this.#deepest - this.#path.length;
		if (depth === 0 || this.#path.length === 1) this.#deepest = this.#path.length;
		const start = title ? `${title} ` : '';
		if (lines.length === 0) return title && !always && open === '{' ? title : `${start}${open}${close}`;
		const length = lines.reduce((sum, line) => sum + line.length + 2, start.length + 2 * this.#path.length);
		if (depth < 3 && length <= lineLength && !lines.some((line) => line.includes('\n'))) return `${start}${open} ${lines.join(', ')} ${close}`;
		const rows = open === '[' && lines.length > 6 && lines.every((line) => line.length <= 16) ? packRows(lines) : lines;
		return `${start}${open}\n${rows.map((line) => `  ${line.replaceAll('\n', '\n  ')}`).join(',\n')}\n${close}`;
	}
}

const moreItems = (n) => `... ${n} more item${n > 1 ? 's' : ''}`;

// packRows groups short items into rows of limited length.
function packRows(items) {
	const rows = [];
	let row = '';
	for (const item of items) {
		if (row && row.length + item.length + 2 > lineLength) {
			rows.push(row);
			row = '';
		}
		row += row ? `, ${item}` : item;
	}
	return [...rows, row];
}

function className(value) {
	for (let o = value; o !== null; o = Object.getPrototypeOf(o)) {
		const constructor = Object.getOwnPropertyDescriptor(o, 'constructor')?.value;
		if (typeof constructor === 'function' && constructor.name !== '') return constructor.name;
	}
	return '';
}

function functionTitle(f) {
	const isClass = globalThis.Function.prototype.toString.call(f).startsWith('class');
	return `[${isClass ? 'class' : className(f) || 'Function'}${f.name ? `${isClass ? '' : ':'} ${f.name}` : ' (anonymous)'}]`;
}

const inspect = (value, depth = maxDepth - 1) => new Inspector(depth).format(value);
