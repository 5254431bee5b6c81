// crypto.subtle. This file validates algorithms, keys and usages; the cryptography is in Go.

const { Array, JSON, Number, Object, String, TypeError, Uint8Array } = globalThis;

// The permitted usages by algorithm and key type.
const permittedUsages = {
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

// The parameters that an operation requires. Key import and generation do not need them.
const requiredParameters = {
	__proto__: null,
	'HKDF': ['hash', 'salt', 'info'], 'PBKDF2': ['hash', 'salt', 'iterations'], 'ECDH': ['public'], 'X25519': ['public'], 'ECDSA': ['hash'],
	'AES-GCM': ['iv'], 'AES-CBC': ['iv'], 'AES-CTR': ['counter', 'length'], 'RSA-PSS': ['saltLength'],
};
const usageNames = ['encrypt', 'decrypt', 'sign', 'verify', 'deriveKey', 'deriveBits', 'wrapKey', 'unwrapKey'];
const hashNames = ['SHA-1', 'SHA-256', 'SHA-384', 'SHA-512', 'MD5'];

export default (shared) => {
	const { DOMException, requireArguments, defineInterface, host, internal, isBytes, isObject } = shared;

	const fail = (name, message) => { throw new DOMException(message, name); };
	const named = (names, name, what) => names.find((n) => n.toLowerCase() === name.toLowerCase()) ?? fail('NotSupportedError', `Unrecognized or unimplemented ${what} "${name}" requested.`);
	const nameOf = (value) => `${isObject(value) ? value.name ?? fail('SyntaxError', 'The algorithm has no name.') : value}`;
	const hashOf = (value) => named(hashNames, nameOf(value), 'digest algorithm');

	// copyBytes copies its input, so that later changes by the caller have no effect.
	function copyBytes(value, what) {
		if (!isBytes(value)) throw new TypeError(`${what} must be an ArrayBuffer or a view of one.`);
		return value instanceof ArrayBuffer ? value.slice(0) : value.buffer.slice(value.byteOffset, value.byteOffset + value.byteLength);
	}

	// normalizeAlgorithm converts an algorithm identifier to the fields of webcrypto.Algorithm.
	function normalizeAlgorithm(value) {
		const name = named(Object.keys(permittedUsages), nameOf(value), 'algorithm');
		const a = { __proto__: null, name };
		if (!isObject(value)) return a;
		if (value.hash !== undefined) a.hash = named(hashNames.slice(0, 4), nameOf(value.hash), 'hash'); // MD5 is for digests only
		if (value.namedCurve !== undefined) a.curve = `${value.namedCurve}`;
		const iv = value.iv ?? value.counter;
		if (iv !== undefined) a.iv = copyBytes(iv, 'iv');
		const data = value.additionalData ?? value.label ?? value.info;
		if (data !== undefined) a.data = copyBytes(data, 'additionalData, label or info');
		if (value.salt !== undefined) a.salt = copyBytes(value.salt, 'salt');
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

	const handles = new globalThis.WeakMap(); // CryptoKey → Go handle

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
	defineInterface(CryptoKey);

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

	// newKey wraps a key from Go in a CryptoKey.
	function newKey(a, [handle, kind, bits], extractable, usages) {
		const key = new CryptoKey(internal, kind, extractable, describe(a, bits), usageNames.filter((usage) => usages.includes(usage)));
		handles.set(key, handle);
		return key;
	}

	const usagesOf = (value) => {
		const usages = [...value];
		for (const usage of usages) if (!usageNames.includes(usage)) throw new TypeError(`Invalid key usage: ${usage}`);
		return usages;
	};

	// prepareOperation checks that key permits usage, and returns the normalized algorithm and the
	// key's handle.
	function prepareOperation(algorithm, key, usage) {
		const a = normalizeAlgorithm(algorithm);
		const handle = handles.get(key);
		if (handle === undefined) throw new TypeError('The key must be a CryptoKey.');
		for (const parameter of requiredParameters[a.name] ?? []) {
			if (algorithm[parameter] === undefined) throw new TypeError(`${a.name} needs ${parameter}.`);
		}
		if (a.name !== key.algorithm.name) fail('InvalidAccessError', `The key is for ${key.algorithm.name}, not for ${a.name}.`);
		if (!key.usages.includes(usage)) fail('InvalidAccessError', `The key may not be used for "${usage}".`);
		a.hash ??= key.algorithm.hash?.name;
		return [a, handle];
	}

	async function importKey(format, data, algorithm, extractable, usages) {
		requireArguments(arguments.length, 5, 'crypto.subtle.importKey');
		const a = normalizeAlgorithm(algorithm);
		usages = usagesOf(usages);
		if (a.name === 'HMAC' && a.hash === undefined || a.name.startsWith('RSA') && a.hash === undefined) fail('SyntaxError', 'The algorithm needs a hash.');
		const isJWK = format === 'jwk';
		if (isJWK && (!isObject(data) || isBytes(data))) throw new TypeError('A key in the format jwk must be an object.');
		if (isJWK && data.ext === false && extractable) fail('DataError', 'The JSON Web Key is marked as not extractable.');
		const made = await host.importKey(`${format}`, a, isJWK ? host.encode(JSON.stringify(data)) : copyBytes(data, 'keyData'));
		const allowed = permittedUsages[a.name][made[1]];
		if (usages.some((usage) => !allowed?.includes(usage))) fail('SyntaxError', `A ${made[1]} key for ${a.name} cannot be used for ${usages.join(', ')}.`);
		if (usages.length === 0 && made[1] !== 'public') fail('SyntaxError', `A ${made[1]} key needs at least one usage.`);
		return newKey(a, made, !!extractable, usages);
	}

	async function exportKey(format, key) {
		requireArguments(arguments.length, 2, 'crypto.subtle.exportKey');
		const handle = handles.get(key);
		if (handle === undefined) throw new TypeError('The key must be a CryptoKey.');
		if (!key.extractable) fail('InvalidAccessError', 'The key is not extractable.');
		const a = { __proto__: null, name: key.algorithm.name, hash: key.algorithm.hash?.name, curve: key.algorithm.namedCurve };
		const data = await host.exportKey(`${format}`, a, handle);
		return format === 'jwk' ? Object.assign(JSON.parse(host.decode(data, 'utf-8', false, false)), { key_ops: [...key.usages], ext: true }) : data;
	}

	async function deriveBits(algorithm, key, length, usage = 'deriveBits') {
		const [a, handle] = prepareOperation(algorithm, key, usage);
		return host.derive(a, handle, length ?? 0);
	}

	class SubtleCrypto {
		constructor(key) { if (key !== internal) throw new TypeError('Illegal constructor'); }

		async digest(algorithm, data) {
			requireArguments(arguments.length, 2, 'crypto.subtle.digest');
			return host.digest(hashOf(algorithm), copyBytes(data, 'data'));
		}

		async sign(algorithm, key, data) {
			requireArguments(arguments.length, 3, 'crypto.subtle.sign');
			return host.sign(...prepareOperation(algorithm, key, 'sign'), copyBytes(data, 'data'));
		}

		async verify(algorithm, key, signature, data) {
			requireArguments(arguments.length, 4, 'crypto.subtle.verify');
			return host.verify(...prepareOperation(algorithm, key, 'verify'), copyBytes(data, 'data'), copyBytes(signature, 'signature'));
		}

		async encrypt(algorithm, key, data) {
			requireArguments(arguments.length, 3, 'crypto.subtle.encrypt');
			return host.encrypt(...prepareOperation(algorithm, key, 'encrypt'), copyBytes(data, 'data'));
		}

		async decrypt(algorithm, key, data) {
			requireArguments(arguments.length, 3, 'crypto.subtle.decrypt');
			return host.decrypt(...prepareOperation(algorithm, key, 'decrypt'), copyBytes(data, 'data'));
		}

		async generateKey(algorithm, extractable, usages) {
			requireArguments(arguments.length, 3, 'crypto.subtle.generateKey');
			const a = normalizeAlgorithm(algorithm);
			usages = usagesOf(usages);
			const all = permittedUsages[a.name];
			const allowed = all.secret ?? [...all.private, ...all.public];
			if (usages.some((usage) => !allowed.includes(usage))) fail('SyntaxError', `Keys for ${a.name} cannot be used for ${usages.join(', ')}.`);
			if (!usages.some((usage) => (all.secret ?? all.private).includes(usage))) fail('SyntaxError', 'The key needs at least one usage.');
			const [key, publicKey] = await host.generateKey(a);
			if (publicKey === undefined) return newKey(a, key, !!extractable, usages);
			return {
				publicKey: newKey(a, publicKey, true, usages.filter((usage) => all.public.includes(usage))),
				privateKey: newKey(a, key, !!extractable, usages.filter((usage) => all.private.includes(usage))),
			};
		}

		async deriveBits(algorithm, key, length) {
			requireArguments(arguments.length, 2, 'crypto.subtle.deriveBits');
			return deriveBits(algorithm, key, length);
		}

		async deriveKey(algorithm, key, derived, extractable, usages) {
			requireArguments(arguments.length, 5, 'crypto.subtle.deriveKey');
			const a = normalizeAlgorithm(derived);
			const length = a.name === 'HMAC' ? a.length || (a.hash === 'SHA-384' || a.hash === 'SHA-512' ? 1024 : 512) : a.length;
			return importKey('raw', await deriveBits(algorithm, key, length, 'deriveKey'), derived, extractable, usages);
		}

		async wrapKey(format, key, wrapping, algorithm) {
			requireArguments(arguments.length, 4, 'crypto.subtle.wrapKey');
			const [a, handle] = prepareOperation(algorithm, wrapping, 'wrapKey');
			const data = await exportKey(format, key);
			return host.encrypt(a, handle, format === 'jwk' ? host.encode(JSON.stringify(data)) : data);
		}

		async unwrapKey(format, wrapped, wrapping, algorithm, unwrapped, extractable, usages) {
			requireArguments(arguments.length, 7, 'crypto.subtle.unwrapKey');
			const data = await host.decrypt(...prepareOperation(algorithm, wrapping, 'unwrapKey'), copyBytes(wrapped, 'wrappedKey'));
			return importKey(format, format === 'jwk' ? JSON.parse(host.decode(data, 'utf-8', false, false)) : data, unwrapped, extractable, usages);
		}

		// timingSafeEqual is a Cloudflare Workers extension.
		timingSafeEqual(a, b) {
			const [x, y] = [new Uint8Array(copyBytes(a, 'the first argument')), new Uint8Array(copyBytes(b, 'the second argument'))];
			if (x.length !== y.length) throw new TypeError('Input buffers must have the same byte length');
			return host.sameBytes(x, y);
		}
	}
	const prototype = SubtleCrypto.prototype;
	prototype.importKey = importKey;
	prototype.exportKey = exportKey;
	defineInterface(SubtleCrypto);

	return { __proto__: null, CryptoKey, SubtleCrypto, handles, subtle: new SubtleCrypto(internal) };
};
