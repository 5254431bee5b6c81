// The URL Pattern Standard (https://urlpattern.spec.whatwg.org).
//
// A pattern is split into the eight components of a URL. Each component is tokenized, parsed into
// parts, and compiled to a regular expression.

const { Object, RegExp, TypeError } = globalThis;

// The helpers of the core module, set when this module is loaded.
let core;

const componentNames = ['protocol', 'username', 'password', 'hostname', 'port', 'pathname', 'search', 'hash'];
const specialSchemes = { __proto__: null, ftp: '21', file: undefined, http: '80', https: '443', ws: '80', wss: '443' }; // with default ports

const invalid = (what, value) => new TypeError(`URLPattern: invalid ${what} '${value}'.`);
const escapePattern = (s) => s.replace(/[+*?:{}()\\]/g, '\\$&');
const escapeRegExp = (s) => s.replace(/[.+*?^${}()[\]|/\\]/g, '\\$&');
const startsWithNameChar = (s) => /^[$\u200C\u200D\p{ID_Continue}]/u.test(s);

// Tokenizer.

const namePattern = /:([$_\p{ID_Start}][$\u200C\u200D\p{ID_Continue}]*)/uy;

// tokenize returns tokens { type, value, start }. The type is 'char', 'escaped', 'name',
// 'regexp', 'end', or the character itself for { } * + ?. If lenient is set, a character that
// starts a malformed token counts as a 'char'.
function tokenize(input, lenient) {
	const tokens = [];
	for (let start = 0; start < input.length;) {
		const scanned = scanToken(input, start);
		if (!scanned && !lenient) throw new TypeError(`URLPattern: syntax error at position ${start} of '${input}'.`);
		const [type, value, length] = scanned ?? ['char', input[start], 1];
		tokens.push({ type, value, start });
		start += length;
	}
	tokens.push({ type: 'end', value: '', start: input.length });
	return tokens;
}

// scanToken returns the type, value and length of the token at start, or nothing if it is malformed.
function scanToken(input, start) {
	const char = input[start];
	switch (char) {
		case '\\':
			return start + 1 < input.length ? ['escaped', input[start + 1], 2] : undefined;
		case ':': {
			namePattern.lastIndex = start;
			const match = namePattern.exec(input);
			return match && ['name', match[1], match[0].length];
		}
		case '(':
			return scanRegExp(input, start);
		default:
			return ['{}*+?'.includes(char) ? char : 'char', char, 1];
	}
}

// scanRegExp accepts a non-empty ASCII expression in parentheses. Nested groups, and only those,
// must start with "(?".
function scanRegExp(input, start) {
	let depth = 0;
	for (let i = start; i < input.length; i++) {
		if (input[i] === '\\') {
			i++;
		} else if (input[i] === '(') {
			if ((input[i + 1] === '?') !== (depth > 0)) return undefined;
			depth++;
		} else if (input[i] === ')' && --depth === 0) {
			const source = input.slice(start + 1, i);
			return /^[\0-\x7F]+$/.test(source) ? ['regexp', source, source.length + 2] : undefined;
		}
	}
	return undefined;
}

// Canonicalization: each function normalizes literal text as the URL parser would.

function withComponent(name, value, href = 'https://host.invalid/') {
	const url = new core.URL(href);
	url[name] = value;
	return url[name];
}

const canonical = {
	protocol(value) {
		const url = core.URL.parse(`${value}://host.invalid/`);
		if (!url) throw invalid('protocol', value);
		return url.protocol.slice(0, -1);
	},
	username: (value) => withComponent('username', value),
	password: (value) => withComponent('password', value),
	hostname(value) {
		// The setter ignores an invalid value, in which case two different URLs stay different.
		const hostname = withComponent('hostname', value);
		if (hostname !== withComponent('hostname', value, 'https://other.invalid/')) throw invalid('hostname', value);
		return hostname;
	},
	ipv6Hostname(value) {
		if (/[^0-9a-f[\]:]/i.test(value)) throw invalid('IPv6 address', value);
		return value.toLowerCase();
	},
	port(value) {
		const port = withComponent('port', value, 'scheme://host.invalid/');
		if (port === '') throw invalid('port', value);
		return port;
	},
	// "/-" keeps the parser from adding a slash to a relative path and from removing a leading dot.
	pathname: (value) => (value[0] === '/' ? withComponent('pathname', value) : withComponent('pathname', `/-${value}`).slice(2)),
	// The dashes keep the parser from treating slashes and spaces at either end specially.
	opaquePathname: (value) => new core.URL(`scheme:-${value.split(/[?#]/)[0]}-`).pathname.slice(1, -1),
	search: (value) => withComponent('search', `?${value}`).slice(1),
	hash: (value) => withComponent('hash', `#${value}`).slice(1),
};

// Components.

const fullWildcard = '.*';
const isNumbered = (group) => /^\d/.test(group.name);

// A Component is the compiled pattern of one URL component. Its parts are either literals
// { text, modifier } or groups { name, source, prefix, suffix, modifier }, where source is a
// regular expression.
class Component {
	#parts = [];
	#groups = [];
	#canonicalize;
	#autoPrefix; // a character that becomes the prefix of a group that directly follows it
	#segmentWildcard;
	#regexp;
	pattern;

	// kind is a key of canonical.
	constructor(input, kind, ignoreCase = false) {
		const delimiter = { pathname: '/', hostname: '.', ipv6Hostname: '.' }[kind] ?? '';
		this.#canonicalize = (value) => value && canonical[kind](value);
		this.#autoPrefix = kind === 'pathname' ? '/' : '';
		this.#segmentWildcard = `[^${escapeRegExp(delimiter)}]+?`;
		this.#parse(input);
		this.#regexp = compileRegExp(`^${this.#parts.map(partToRegExp).join('')}$`, ignoreCase);
		if (!this.#regexp) throw invalid('regular expression in', input);
		this.pattern = this.#parts.map((part, i) => this.#format(part, this.#parts[i - 1], this.#parts[i + 1])).join('');
	}

	get hasRegExpGroups() { return this.#groups.some(({ source }) => source !== fullWildcard && source !== this.#segmentWildcard); }
	get matchesSpecialScheme() { return Object.keys(specialSchemes).some((scheme) => this.#regexp.test(scheme)); }

	exec(input) {
		const match = this.#regexp.exec(input);
		return match && { input, groups: Object.fromEntries(this.#groups.map(({ name }, i) => [name, match[i + 1]])) };
	}

	#parse(input) {
		const tokens = tokenize(input, false);
		let position = 0;
		let literal = ''; // adjacent literal text is canonicalized as a whole
		let nextNumber = 0;

		const accept = (...types) => (types.includes(tokens[position].type) ? tokens[position++].value : undefined);
		const expect = (type) => {
			if (accept(type) === undefined) throw new TypeError(`URLPattern: syntax error at position ${tokens[position].start} of '${input}'.`);
		};
		const acceptText = () => {
			let text = '';
			for (let char; (char = accept('char', 'escaped'));) text += char;
			return text;
		};
		const acceptGroup = () => {
			const name = accept('name');
			const source = accept('regexp') ?? (name ? this.#segmentWildcard : accept('*') && fullWildcard);
			return source && { name: name ?? `${nextNumber++}`, source };
		};
		const flushLiteral = () => {
			this.#addLiteral(literal, '');
			literal = '';
		};
		const addPart = (prefix, group, suffix) => {
			const modifier = accept('?', '+', '*') ?? '';
			if (!group && !modifier) {
				literal += prefix;
				return;
			}
			flushLiteral();
			if (group) this.#addGroup({ ...group, prefix: this.#canonicalize(prefix), suffix: this.#canonicalize(suffix), modifier });
			else this.#addLiteral(prefix, modifier);
		};

		for (;;) {
			const char = accept('char') ?? '';
			const group = acceptGroup();
			if (group && char === this.#autoPrefix) {
				addPart(char, group, '');
			} else if (group) {
				literal += char;
				addPart('', group, '');
			} else if (char || tokens[position].type === 'escaped') {
				literal += char || accept('escaped');
			} else if (accept('{')) {
				const content = [acceptText(), acceptGroup(), acceptText()];
				expect('}');
				addPart(...content);
			} else {
				flushLiteral();
				expect('end');
				return;
			}
		}
	}

	#addLiteral(text, modifier) {
		if (text) this.#parts.push({ text: this.#canonicalize(text), modifier });
	}

	#addGroup(group) {
		if (this.#groups.some(({ name }) => name === group.name)) throw new TypeError(`URLPattern: duplicate group name '${group.name}'.`);
		this.#groups.push(group);
		this.#parts.push(group);
	}

	// #format returns a part in normalized pattern syntax.
	#format(part, previous, next) {
		const { name, source, prefix, suffix, modifier } = part;
		if (!name) return modifier ? `{${escapePattern(part.text)}}${modifier}` : escapePattern(part.text);
		const braces = this.#needsBraces(part, previous, next);
		// Directly after another group, "*" would be read as that group's modifier.
		const followsGroup = previous?.name && !previous.modifier && !braces && !prefix;
		let body;
		if (isNumbered(part)) body = source === fullWildcard && !followsGroup ? '*' : `(${source})`;
		else if (source !== this.#segmentWildcard) body = `:${name}(${source})`;
		else body = startsWithNameChar(suffix) ? `:${name}\\` : `:${name}`;
		body = escapePattern(prefix) + body + escapePattern(suffix);
		return (braces ? `{${body}}` : body) + modifier;
	}

	// #needsBraces reports whether a group would parse differently without braces.
	#needsBraces(group, previous, next) {
		if (group.suffix || (group.prefix && group.prefix !== this.#autoPrefix)) return true;
		if (!group.prefix && previous?.text?.at(-1) === this.#autoPrefix) return true;
		const endsWithName = !isNumbered(group) && group.source === this.#segmentWildcard && !group.modifier;
		if (!endsWithName || !next || next.prefix || next.suffix) return false;
		return next.name ? isNumbered(next) : startsWithNameChar(next.text);
	}
}

function partToRegExp(part) {
	const { name, source, modifier } = part;
	if (!name) return `(?:${escapeRegExp(part.text)})${modifier}`;
	const prefix = escapeRegExp(part.prefix);
	const suffix = escapeRegExp(part.suffix);
	if (modifier === '' || modifier === '?') return `(?:${prefix}(${source})${suffix})${modifier}`;
	if (!prefix && !suffix) return `((?:${source})${modifier})`;
	// One capture holds all repetitions, without the outermost prefix and suffix.
	return `(?:${prefix}((?:${source})(?:${suffix}${prefix}(?:${source}))*)${suffix})${modifier === '*' ? '?' : ''}`;
}

// compileRegExp returns undefined for a syntax error. The standard specifies the flag "v"; its
// earlier flag "u" is the fallback because "v" rejects common classes such as [^/] and [\w-].
function compileRegExp(source, ignoreCase) {
	for (const flag of ['v', 'u']) {
		try {
			return new RegExp(source, ignoreCase ? `${flag}i` : flag);
		} catch {
			continue;
		}
	}
	return undefined;
}

// Constructor strings.

// splitPattern splits a pattern such as "https://*.example.com/:id" into its components.
function splitPattern(input) {
	const { tokens, separators } = findSeparators(input);
	const end = tokens.length - 1;
	const init = { __proto__: null };
	let position = 0;

	const find = (chars) => {
		let i = position;
		while (i < end && !chars.includes(separators[i])) i++;
		return i;
	};
	const readTo = (i) => {
		const text = input.slice(tokens[position].start, tokens[i].start);
		position = i;
		return text;
	};
	const skip = (char) => {
		const found = separators[position] === char;
		if (found) position++;
		return found;
	};
	const readAuthority = () => {
		if (separators[find(['@', '/', '?', '#'])] === '@') {
			init.username = readTo(find([':', '@']));
			if (skip(':')) init.password = readTo(find(['@']));
			skip('@');
		}
		const limit = find(['/', '?', '#']);
		let i = position;
		for (let brackets = 0; i < limit && (brackets !== 0 || separators[i] !== ':'); i++) {
			if (separators[i] === '[') brackets++;
			if (separators[i] === ']') brackets--;
		}
		init.hostname = readTo(i);
		if (skip(':')) init.port = readTo(limit);
	};

	if (find([':']) < end) {
		init.protocol = readTo(find([':']));
		init.hostname = init.port = '';
		skip(':');
		const special = new Component(init.protocol, 'protocol').matchesSpecialScheme;
		const slashes = separators[position] === '/' && separators[position + 1] === '/';
		if (slashes) position += 2;
		if (slashes || special) {
			readAuthority();
			if (position === end) return init;
		}
		init.pathname = readTo(find(['?', '#'])) || (special ? '/' : '');
	} else if (separators[0] !== '?' && separators[0] !== '#') {
		init.pathname = readTo(find(['?', '#']));
	}
	if (skip('?')) init.search = readTo(find(['#']));
	if (skip('#')) {
		if (init.pathname !== undefined) init.search ??= '';
		init.hash = readTo(end);
	}
	return init;
}

// findSeparators returns the tokens of input and, for each, its character if it can separate URL
// components: it is outside braces and is not pattern syntax.
function findSeparators(input) {
	const tokens = tokenize(input, true);
	let depth = 0;
	const separators = tokens.map(({ type, value }, i) => {
		if (type === '{') depth++;
		if (type === '}' && depth > 0) depth--;
		if (depth > 0) return undefined;
		if (type === '?') return ['name', 'regexp', '}', '*'].includes(tokens[i - 1]?.type) ? undefined : value;
		return type === 'char' || type === 'escaped' ? value : undefined;
	});
	return { tokens, separators };
}

// URLPatternInit dictionaries.

// toInput converts an argument to a string or a URLPatternInit.
function toInput(value) {
	if (value !== undefined && value !== null && !core.isObject(value)) return core.toUSVString(value);
	const init = {};
	for (const name of [...componentNames, 'baseURL']) {
		const member = value?.[name];
		if (member !== undefined) init[name] = core.toUSVString(member);
	}
	return init;
}

// componentsOf returns the components of a URL or URLPatternInit without their delimiters.
function componentsOf({ protocol, username, password, hostname, port, pathname, search, hash }) {
	return {
		protocol: protocol?.replace(/:$/, ''), username, password, hostname, port, pathname,
		search: search?.replace(/^\?/, ''), hash: hash?.replace(/^#/, ''),
	};
}

// resolveInit returns the components of init. Those that precede the first component given are
// inherited from the base URL, except that a pattern never inherits credentials.
function resolveInit(init, isPattern) {
	const components = componentsOf(init);
	if (init.baseURL === undefined) return components;
	const url = core.URL.parse(init.baseURL);
	if (!url) throw invalid('base URL', init.baseURL);
	const base = componentsOf(url);
	const quote = isPattern ? escapePattern : (s) => s;
	const inherit = (...names) => {
		for (const name of ['protocol', 'hostname', 'port', ...names]) {
			if (init[name] !== undefined) return;
			components[name] = quote(base[name]);
		}
	};
	inherit('pathname', 'search', 'hash');
	if (!isPattern) inherit('username', 'password');
	const absolute = isPattern ? /^[\\{]?\// : /^\//;
	if (init.pathname !== undefined && !absolute.test(init.pathname) && base.pathname[0] === '/') {
		components.pathname = quote(base.pathname.slice(0, base.pathname.lastIndexOf('/') + 1)) + init.pathname;
	}
	return components;
}

function removeDefaultPort(components) {
	if (components.port !== undefined && components.port === specialSchemes[components.protocol]) components.port = '';
	return components;
}

// canonicalComponents returns the components to match against, or null if input is not valid.
function canonicalComponents(input, baseURL) {
	try {
		if (typeof input === 'string') return componentsOf(new core.URL(input, baseURL));
		const components = resolveInit(input, false);
		for (const name of componentNames) {
			const opaque = name === 'pathname' && components.protocol !== '' && !(components.protocol in specialSchemes);
			components[name] = components[name] ? canonical[opaque ? 'opaquePathname' : name](components[name]) : '';
		}
		return removeDefaultPort(components);
	} catch (error) {
		if (error instanceof TypeError) return null;
		throw error;
	}
}

function checkBaseURL(input, baseURL) {
	if (typeof input !== 'string' && baseURL !== undefined) {
		throw new TypeError('URLPattern: a base URL argument requires a string; set the baseURL property instead.');
	}
}

class URLPattern {
	#components = { __proto__: null };

	// The arguments are (input, baseURL, options) or (input, options).
	constructor(input = undefined, second = undefined, third = undefined) {
		const hasBase = second !== undefined && second !== null && (third !== undefined || !core.isObject(second));
		let init = toInput(input);
		const baseURL = hasBase ? core.toUSVString(second) : undefined;
		const { ignoreCase } = core.toDictionary(hasBase ? third : second ?? third, 'URLPattern\'s options');
		checkBaseURL(init, baseURL);
		if (typeof init === 'string') {
			init = { ...splitPattern(init), baseURL };
			if (init.protocol === undefined && !hasBase) throw new TypeError('URLPattern: a relative pattern requires a base URL.');
		}
		const patterns = removeDefaultPort(resolveInit(init, true));
		for (const name of componentNames) {
			const pattern = patterns[name] ?? '*';
			let kind = name;
			if (name === 'hostname' && /^(\[.|[\\{]\[)/.test(pattern)) kind = 'ipv6Hostname';
			if (name === 'pathname' && !this.#components.protocol.matchesSpecialScheme) kind = 'opaquePathname';
			this.#components[name] = new Component(pattern, kind, ignoreCase && ['pathname', 'search', 'hash'].includes(name));
		}
	}

	get protocol() { return this.#components.protocol.pattern; }
	get username() { return this.#components.username.pattern; }
	get password() { return this.#components.password.pattern; }
	get hostname() { return this.#components.hostname.pattern; }
	get port() { return this.#components.port.pattern; }
	get pathname() { return this.#components.pathname.pattern; }
	get search() { return this.#components.search.pattern; }
	get hash() { return this.#components.hash.pattern; }
	get hasRegExpGroups() { return componentNames.some((name) => this.#components[name].hasRegExpGroups); }

	test(input = undefined, baseURL = undefined) { return this.#match(toInput(input), baseURL) !== null; }
	exec(input = undefined, baseURL = undefined) { return this.#match(toInput(input), baseURL); }

	#match(input, baseURL) {
		checkBaseURL(input, baseURL);
		const inputs = baseURL === undefined ? [input] : [input, core.toUSVString(baseURL)];
		const values = canonicalComponents(...inputs);
		if (!values) return null;
		const result = { inputs };
		for (const name of componentNames) {
			result[name] = this.#components[name].exec(values[name]);
			if (!result[name]) return null;
		}
		return result;
	}
}

export default (shared) => {
	core = shared;
	core.applyWebIDL(URLPattern);
	return { __proto__: null, URLPattern };
};
