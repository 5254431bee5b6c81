// crypto.subtle: what belongs to keys and their uses. The arithmetic is done in Go.

const { Array, JSON, Math, Number, Object, Promise, Reflect, Set, String, Symbol, SyntaxError, TypeError, Uint8Array } = globalThis;

// Each algorithm: what its keys may be used for, secret ones or the private and the public half.
const uses = {
	__proto__: null,
	'HMAC': { secret: ['sign', 'verify'] },
	'AES-GCM': { secret: ['encrypt', 'decrypt', 'wrapKey', 'unwrapKey'] },
	'AES-CBC': { secret: ['encrypt', 'decrypt', 'wrapKey', 'unwrapKey'] },
	'AES-CTR': { secret: ['encrypt', 'decrypt', 'wrapKey', 'unwrapKey'] },
	'AES-KW': { secret: ['wrapKey', 'unwrapKey'] },
	'PBKDF2': { secret: ['deriveKey', 'deriveBits'] },
	'HKDF': { secret: ['deriveKey', 'deriveBits'] },
	'RSASSA-PKCS1-v1_5': { private: ['sign'], public: ['verify'] },
	'RSA-PSS': { private: ['sign'], public: ['verify'] },
	'RSA-OAEP': { private: ['decrypt', 'unwrapKey'], public: ['encrypt', 'wrapKey'] },
	'ECDSA': { private: ['sign'], public: ['verify'] },
	'ECDH': { private: ['deriveKey', 'deriveBits'], public: [] },
	'Ed25519': { private: ['sign'], public: ['verify'] },
	'X25519': { private: ['deriveKey', 'deriveBits'], public: [] },
};

// What an algorithm cannot do without when its key is used; keys need none of it.
const parameters = {
	__proto__: null,
	'HKDF': ['hash', 'salt', 'info'], 'PBKDF2': ['hash', 'salt', 'iterations'], 'ECDH': ['public'], 'X25519': ['public'], 'ECDSA': ['hash'],
	'AES-GCM': ['iv'], 'AES-CBC': ['iv'], 'AES-CTR': ['counter', 'length'], 'RSA-PSS': ['saltLength'],
};
const usageNames = ['encrypt', 'decrypt', 'sign', 'verify', 'deriveKey', 'deriveBits', 'wrapKey', 'unwrapKey'];
const hashNames = ['SHA-1', 'SHA-256', 'SHA-384', 'SHA-512', 'MD5'];

export default (shared) => {
	const { DOMException, demand, finish, host, internal, isBytes, isObject } = shared;

	const fail = (name, message) => { throw new DOMException(message, name); };
	const named = (names, name, what) => names.find((n) => n.toLowerCase() === name.toLowerCase()) ?? fail('NotSupportedError', `Unrecognized or unimplemented ${what} "${name}" requested.`);
	const nameOf = (value) => `${isObject(value) ? value.name ?? fail('SyntaxError', 'The algorithm has no name.') : value}`;
	const hashOf = (value) => named(hashNames, nameOf(value), 'digest algorithm');

	// bytes copies a buffer at the call: what the program does to it later does not matter.
	function bytes(value, what) {
		if (!isBytes(value)) throw new TypeError(`${what} must be an ArrayBuffer or a view of one.`);
		return value instanceof ArrayBuffer ? value.slice(0) : value.buffer.slice(value.byteOffset, value.byteOffset + value.byteLength);
	}

	// read takes an algorithm apart into what Go knows.
	function read(value) {
		const name = named(Object.keys(uses), nameOf(value), 'algorithm');
		const a = { __proto__: null, name };
		if (!isObject(value)) return a;
		if (value.hash !== undefined) a.hash = named(hashNames.slice(0, 4), nameOf(value.hash), 'hash'); // MD5 is for digests only
		if (value.namedCurve !== undefined) a.curve = `${value.namedCurve}`;
		const iv = value.iv ?? value.counter;
		if (iv !== undefined) a.iv = bytes(iv, 'iv');
		const data = value.additionalData ?? value.label ?? value.info;
		if (data !== undefined) a.data = bytes(data, 'additionalData, label or info');
		if (value.salt !== undefined) a.salt = bytes(value.salt, 'salt');
		a.length = Number(value.tagLength ?? value.modulusLength ?? value.length ?? 0);
		a.iterations = Number(value.iterations ?? 0);
		a.saltLength = Number(value.saltLength ?? 0);
		const exponent = value.publicExponent;
		if (exponent !== undefined && String(Array.from(exponent).filter((b, i, all) => b || all.slice(0, i).some(Boolean))) !== '1,0,1') {
			fail('NotSupportedError', 'The publicExponent must be 65537.');
		}
		if (value.public !== undefined) {
			a.public = handles.get(value.public);
			if (a.public === undefined) throw new TypeError('public must be a CryptoKey.');
			if (value.public.type !== 'public' || value.public.algorithm.name !== name) fail('InvalidAccessError', `public must be a public key for ${name}.`);
		}
		return a;
	}

	const handles = new globalThis.WeakMap(); // CryptoKey → the function in Go that stands for it

	class CryptoKey {
		#type;
		#extractable;
		#algorithm;
		#usages;
		constructor(key, type, extractable, algorithm, usages) {
			if (key !== internal) throw new TypeError('Illegal constructor');
			this.#type = type;
			this.#extractable = extractable;
			this.#algorithm = algorithm;
			this.#usages = usages;
		}
		get type() { return this.#type; }
		get extractable() { return this.#extractable; }
		get algorithm() { return this.#algorithm; }
		get usages() { return this.#usages; }
	}
	finish(CryptoKey);

	// describe returns the algorithm property of a key.
	function describe(a, bits) {
		const algorithm = { name: a.name };
		if (a.name.startsWith('RSA')) {
			algorithm.modulusLength = bits;
			algorithm.publicExponent = new Uint8Array([1, 0, 1]);
		}
		if (a.hash !== undefined) algorithm.hash = { name: a.hash };
		if (a.name.startsWith('AES') || a.name === 'HMAC') algorithm.length = bits;
		if (a.curve !== undefined) algorithm.namedCurve = a.curve;
		return algorithm;
	}

	// make returns the CryptoKey for what Go returned: a function that stands for the key, its kind, its length.
	function make(a, [handle, kind, bits], extractable, usages) {
		const key = new CryptoKey(internal, kind, extractable, describe(a, bits), usageNames.filter((usage) => usages.includes(usage)));
		handles.set(key, handle);
		return key;
	}

	const usagesOf = (value) => {
		const usages = [...value];
		for (const usage of usages) if (!usageNames.includes(usage)) throw new TypeError(`Invalid key usage: ${usage}`);
		return usages;
	};

	// use returns the handle of a key that may be used so, and the algorithm with what the key adds to it.
	function use(algorithm, key, usage) {
		const a = read(algorithm);
		const handle = handles.get(key);
		if (handle === undefined) throw new TypeError('The key must be a CryptoKey.');
		for (const parameter of parameters[a.name] ?? []) {
			if (algorithm[parameter] === undefined) throw new TypeError(`${a.name} needs ${parameter}.`);
		}
		if (a.name !== key.algorithm.name) fail('InvalidAccessError', `The key is for ${key.algorithm.name}, not for ${a.name}.`);
		if (!key.usages.includes(usage)) fail('InvalidAccessError', `The key may not be used for "${usage}".`);
		a.hash ??= key.algorithm.hash?.name;
		return [a, handle];
	}

	async function importKey(format, data, algorithm, extractable, usages) {
		demand(arguments.length, 5, 'crypto.subtle.importKey');
		const a = read(algorithm);
		usages = usagesOf(usages);
		if (a.name === 'HMAC' && a.hash === undefined || a.name.startsWith('RSA') && a.hash === undefined) fail('SyntaxError', 'The algorithm needs a hash.');
		const isJWK = format === 'jwk';
		if (isJWK && (!isObject(data) || isBytes(data))) throw new TypeError('A key in the format jwk must be an object.');
		if (isJWK && data.ext === false && extractable) fail('DataError', 'The key says that it is not extractable.');
		const made = await host.importKey(`${format}`, a, isJWK ? host.encode(JSON.stringify(data)) : bytes(data, 'keyData'));
		const allowed = uses[a.name][made[1]];
		if (usages.some((usage) => !allowed?.includes(usage))) fail('SyntaxError', `A ${made[1]} key for ${a.name} cannot be used for ${usages.join(', ')}.`);
		if (usages.length === 0 && made[1] !== 'public') fail('SyntaxError', `A ${made[1]} key needs at least one usage.`);
		return make(a, made, !!extractable, usages);
	}

	async function exportKey(format, key) {
		demand(arguments.length, 2, 'crypto.subtle.exportKey');
		const handle = handles.get(key);
		if (handle === undefined) throw new TypeError('The key must be a CryptoKey.');
		if (!key.extractable) fail('InvalidAccessError', 'The key is not extractable.');
		const a = { __proto__: null, name: key.algorithm.name, hash: key.algorithm.hash?.name, curve: key.algorithm.namedCurve };
		const data = await host.exportKey(`${format}`, a, handle);
		return format === 'jwk' ? Object.assign(JSON.parse(host.decode(data, 'utf-8', false, false)), { key_ops: [...key.usages], ext: true }) : data;
	}

	async function deriveBits(algorithm, key, length, usage = 'deriveBits') {
		const [a, handle] = use(algorithm, key, usage);
		return host.derive(a, handle, length ?? 0);
	}

	class SubtleCrypto {
		constructor(key) { if (key !== internal) throw new TypeError('Illegal constructor'); }

		async digest(algorithm, data) {
			demand(arguments.length, 2, 'crypto.subtle.digest');
			return host.digest(hashOf(algorithm), bytes(data, 'data'));
		}

		async sign(algorithm, key, data) {
			demand(arguments.length, 3, 'crypto.subtle.sign');
			return host.sign(...use(algorithm, key, 'sign'), bytes(data, 'data'));
		}

		async verify(algorithm, key, signature, data) {
			demand(arguments.length, 4, 'crypto.subtle.verify');
			return host.verify(...use(algorithm, key, 'verify'), bytes(data, 'data'), bytes(signature, 'signature'));
		}

		async encrypt(algorithm, key, data) {
			demand(arguments.length, 3, 'crypto.subtle.encrypt');
			return host.encrypt(...use(algorithm, key, 'encrypt'), bytes(data, 'data'));
		}

		async decrypt(algorithm, key, data) {
			demand(arguments.length, 3, 'crypto.subtle.decrypt');
			return host.decrypt(...use(algorithm, key, 'decrypt'), bytes(data, 'data'));
		}

		async generateKey(algorithm, extractable, usages) {
			demand(arguments.length, 3, 'crypto.subtle.generateKey');
			const a = read(algorithm);
			usages = usagesOf(usages);
			const all = uses[a.name];
			const allowed = all.secret ?? [...all.private, ...all.public];
			if (usages.some((usage) => !allowed.includes(usage))) fail('SyntaxError', `Keys for ${a.name} cannot be used for ${usages.join(', ')}.`);
			if (!usages.some((usage) => (all.secret ?? all.private).includes(usage))) fail('SyntaxError', 'The key needs at least one usage.');
			const [key, publicKey] = await host.generateKey(a);
			if (publicKey === undefined) return make(a, key, !!extractable, usages);
			return {
				publicKey: make(a, publicKey, true, usages.filter((usage) => all.public.includes(usage))),
				privateKey: make(a, key, !!extractable, usages.filter((usage) => all.private.includes(usage))),
			};
		}

		async deriveBits(algorithm, key, length) {
			demand(arguments.length, 2, 'crypto.subtle.deriveBits');
			return deriveBits(algorithm, key, length);
		}

		async deriveKey(algorithm, key, derived, extractable, usages) {
			demand(arguments.length, 5, 'crypto.subtle.deriveKey');
			const a = read(derived);
			const length = a.name === 'HMAC' ? a.length || (a.hash === 'SHA-384' || a.hash === 'SHA-512' ? 1024 : 512) : a.length;
			return importKey('raw', await deriveBits(algorithm, key, length, 'deriveKey'), derived, extractable, usages);
		}

		async wrapKey(format, key, wrapping, algorithm) {
			demand(arguments.length, 4, 'crypto.subtle.wrapKey');
			const [a, handle] = use(algorithm, wrapping, 'wrapKey');
			const data = await exportKey(format, key);
			return host.encrypt(a, handle, format === 'jwk' ? host.encode(JSON.stringify(data)) : data);
		}

		async unwrapKey(format, wrapped, wrapping, algorithm, unwrapped, extractable, usages) {
			demand(arguments.length, 7, 'crypto.subtle.unwrapKey');
			const data = await host.decrypt(...use(algorithm, wrapping, 'unwrapKey'), bytes(wrapped, 'wrappedKey'));
			return importKey(format, format === 'jwk' ? JSON.parse(host.decode(data, 'utf-8', false, false)) : data, unwrapped, extractable, usages);
		}

		// timingSafeEqual is an addition of Workers.
		timingSafeEqual(a, b) {
			const [x, y] = [new Uint8Array(bytes(a, 'the first argument')), new Uint8Array(bytes(b, 'the second argument'))];
			if (x.length !== y.length) throw new TypeError('Input buffers must have the same byte length');
			return host.sameBytes(x, y);
		}
	}
	const prototype = SubtleCrypto.prototype;
	prototype.importKey = importKey;
	prototype.exportKey = exportKey;
	finish(SubtleCrypto);

	return { __proto__: null, CryptoKey, SubtleCrypto, subtle: new SubtleCrypto(internal) };
};
