// node:crypto. The cryptography is in Go. Functions that take a callback also compute within the
// turn, which bounds the memory that concurrent calls use.
import { defineUnavailable } from "holdfast:node";

const { Buffer } = require("node:buffer");
const { bytesOf, checkInteger, codedError, concat, hashName, hashNames, host, unsupported, withCallback } = require("holdfast:own/crypto/support");
const keys = require("holdfast:own/crypto/keys");
const ciphers = require("holdfast:own/crypto/ciphers");

const encode = (data, encoding) => (encoding && encoding !== "buffer" ? Buffer.from(data).toString(encoding) : Buffer.from(data));

// A Message collects the arguments of update. It keeps them in the VM, whose memory is limited.
class Message {
	#chunks = [];

	constructor(algorithm) {
		this._hash = hashName(algorithm);
	}

	get _chunks() {
		if (this.#chunks === undefined) throw codedError(Error, "ERR_CRYPTO_HASH_FINALIZED", "Digest already called");
		return this.#chunks;
	}

	update(data, encoding) {
		this._chunks.push(new Uint8Array(bytesOf(data, "data", encoding)));
		return this;
	}

	write(data, encoding) {
		this.update(data, encoding);
		return true;
	}

	end(data, encoding) {
		return data === undefined ? this : this.update(data, encoding);
	}

	_finish() {
		const chunks = this._chunks;
		this.#chunks = undefined;
		return concat(chunks);
	}
}

class Hash extends Message {
	copy() {
		return new Hash(this._hash).update(concat(this._chunks));
	}

	digest(encoding) {
		return encode(host.digest(this._hash, this._finish()), encoding);
	}
}

class Hmac extends Message {
	#key;

	constructor(algorithm, key, options) {
		super(algorithm);
		this.#key = new Uint8Array(keys.secretOf(key, options?.encoding));
	}

	digest(encoding) {
		return encode(host.hmac(this._hash, this.#key, this._finish()), encoding);
	}
}

const constants = Object.freeze({
	RSA_PKCS1_PADDING: 1, RSA_PKCS1_PSS_PADDING: 6, RSA_PSS_SALTLEN_DIGEST: -1, RSA_PSS_SALTLEN_MAX_SIGN: -2, RSA_PSS_SALTLEN_AUTO: -2,
});

// signatureOptions returns the last arguments of host.sign and host.verify.
function signatureOptions(algorithm, { padding = constants.RSA_PKCS1_PADDING, saltLength = -2, dsaEncoding = "der" }) {
	if (padding !== constants.RSA_PKCS1_PADDING && padding !== constants.RSA_PKCS1_PSS_PADDING) {
		throw codedError(TypeError, "ERR_INVALID_ARG_VALUE", `Unsupported padding: ${padding}`);
	}
	return [hashName(algorithm ?? "sha256"), padding === constants.RSA_PKCS1_PSS_PADDING, saltLength, dsaEncoding === "der"];
}

const sign = (algorithm, data, key) =>
	Buffer.from(host.sign(keys.handleOf(key, "private"), bytesOf(data, "data"), ...signatureOptions(algorithm, key)));

const verify = (algorithm, data, key, signature) =>
	host.verify(keys.handleOf(key, "public"), bytesOf(data, "data"), ...signatureOptions(algorithm, key), bytesOf(signature, "signature"));

class Sign extends Message {
	sign(key, encoding) {
		return encode(sign(this._hash, this._finish(), key), encoding);
	}
}

class Verify extends Message {
	verify(key, signature, encoding) {
		return verify(this._hash, this._finish(), key, bytesOf(signature, "signature", encoding));
	}
}

function randomFillSync(buffer, offset = 0, size) {
	const width = buffer.BYTES_PER_ELEMENT ?? 1;
	if (typeof buffer === "string") throw codedError(TypeError, "ERR_INVALID_ARG_TYPE", "The buffer must not be a string.");
	const all = bytesOf(buffer, "buffer");
	const start = checkInteger(offset, "offset", 0, all.length / width) * width;
	const end = size === undefined ? all.length : start + checkInteger(size, "size", 0, (all.length - start) / width) * width;
	for (let i = start; i < end; i += 65536) crypto.getRandomValues(all.subarray(i, Math.min(i + 65536, end)));
	return buffer;
}

const randomBytes = (size) => randomFillSync(Buffer.alloc(checkInteger(size, "size", 0)));

function randomInt(min, max) {
	if (max === undefined) [min, max] = [0, min];
	checkInteger(min, "min", Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
	const range = checkInteger(max, "max", min + 1, min + 2 ** 48 - 1) - min;
	for (;;) {
		const value = randomBytes(6).readUIntBE(0, 6);
		if (value < 2 ** 48 - (2 ** 48 % range)) return min + (value % range); // larger values would favor small results
	}
}

function timingSafeEqual(a, b) {
	if (typeof a === "string" || typeof b === "string") throw codedError(TypeError, "ERR_INVALID_ARG_TYPE", "The arguments must be buffers.");
	if (a.byteLength !== b.byteLength) {
		throw codedError(TypeError, "ERR_CRYPTO_TIMING_SAFE_EQUAL_LENGTH", "Input buffers must have the same byte length");
	}
	return crypto.subtle.timingSafeEqual(a, b);
}

const pbkdf2Sync = (password, salt, iterations, length, digest) => Buffer.from(host.pbkdf2(
	hashName(digest), bytesOf(password, "password"), bytesOf(salt, "salt"), checkInteger(iterations, "iterations", 1), checkInteger(length, "keylen", 1),
));

const hkdfSync = (digest, key, salt, info, length) =>
	host.hkdf(hashName(digest), keys.secretOf(key), bytesOf(salt, "salt"), bytesOf(info, "info"), checkInteger(length, "length", 1));

function scryptSync(password, salt, length, options = {}) {
	const N = checkInteger(options.N ?? options.cost ?? 16384, "N", 2);
	const r = checkInteger(options.r ?? options.blockSize ?? 8, "r", 1);
	const p = checkInteger(options.p ?? options.parallelization ?? 1, "p", 1);
	if (128 * r * (N + p + 2) > (options.maxmem ?? 32 << 20)) {
		throw codedError(RangeError, "ERR_CRYPTO_INVALID_SCRYPT_PARAMS", "Invalid scrypt params: they need more memory than maxmem");
	}
	return Buffer.from(host.scrypt(bytesOf(password, "password"), bytesOf(salt, "salt"), N, r, p, checkInteger(length, "keylen", 1)));
}

module.exports = {
	...keys.exported, ...ciphers,
	Hash, Hmac, Sign, Verify, constants, hkdfSync, pbkdf2Sync, randomFillSync, scryptSync, timingSafeEqual,
	createHash: (algorithm) => new Hash(algorithm),
	createHmac: (algorithm, key, options) => new Hmac(algorithm, key, options),
	createSign: (algorithm) => new Sign(algorithm),
	createVerify: (algorithm) => new Verify(algorithm),
	hash: (algorithm, data, encoding = "hex") => new Hash(algorithm).update(data).digest(encoding),
	getHashes: () => Object.keys(hashNames),
	getFips: () => 0,
	hkdf: withCallback(hkdfSync),
	pbkdf2: withCallback(pbkdf2Sync),
	scrypt: withCallback(scryptSync),
	sign: withCallback(sign),
	verify: withCallback(verify),
	randomBytes: withCallback(randomBytes),
	pseudoRandomBytes: withCallback(randomBytes),
	randomFill: withCallback(randomFillSync),
	randomInt: withCallback(randomInt),
	randomUUID: () => crypto.randomUUID(),
	getRandomValues: (array) => crypto.getRandomValues(array),
	webcrypto: crypto,
	get subtle() {
		return crypto.subtle;
	},
};

defineUnavailable(module.exports, "crypto",
	"Certificate", "DiffieHellman", "DiffieHellmanGroup", "ECDH", "X509Certificate", "checkPrime", "checkPrimeSync", "createCipher",
	"createDecipher", "createDiffieHellman", "createDiffieHellmanGroup", "createECDH", "diffieHellman", "generateKey", "generateKeySync",
	"generatePrime", "generatePrimeSync", "getCipherInfo", "getCurves", "getDiffieHellman", "privateDecrypt", "privateEncrypt",
	"publicDecrypt", "publicEncrypt", "secureHeapUsed", "setEngine", "setFips");
