// The key objects of node:crypto.
const { Buffer } = require("node:buffer");
const { bytesOf, checkInteger, codedError, host, unsupported, withCallback } = require("holdfast:own/crypto/support");

const opensslCurves = { __proto__: null, "P-256": "prime256v1", "P-384": "secp384r1", "P-521": "secp521r1" };

// The material of each KeyObject: { type, bytes } for a secret key, and otherwise the description that
// Go returns, { type, handle, algorithm, bits, exponent, curve }.
const materials = new WeakMap();

class KeyObject {
	static from() {
		throw unsupported("KeyObject.from");
	}

	get [Symbol.toStringTag]() {
		return "KeyObject";
	}

	get type() {
		return materials.get(this).type;
	}

	get symmetricKeySize() {
		return materials.get(this).bytes?.length;
	}

	get asymmetricKeyType() {
		return materials.get(this).algorithm;
	}

	get asymmetricKeyDetails() {
		const { algorithm, bits, exponent, curve } = materials.get(this);
		if (algorithm === "rsa") return { modulusLength: bits, publicExponent: BigInt(exponent) };
		return algorithm && (curve ? { namedCurve: opensslCurves[curve] } : {});
	}

	export({ format, type, cipher, passphrase } = {}) {
		const { bytes, handle } = materials.get(this);
		if (bytes) return format === "jwk" ? { kty: "oct", k: Buffer.from(bytes).toString("base64url") } : Buffer.from(bytes);
		if (cipher !== undefined || passphrase !== undefined) throw unsupported("encryption of keys");
		if (!["pem", "der", "jwk"].includes(format)) throw codedError(TypeError, "ERR_INVALID_ARG_VALUE", `Invalid key format: ${format}`);
		const data = Buffer.from(host.exportKey(handle, format === "jwk" ? format : `${type}`, format === "pem"));
		return format === "der" ? data : format === "pem" ? data.toString() : JSON.parse(data.toString());
	}

	equals(other) {
		const [a, b] = [this, other].map((key) => Buffer.from(JSON.stringify(key.export({ format: "jwk" }))));
		return a.length === b.length && crypto.subtle.timingSafeEqual(a, b);
	}
}

function newKey(material) {
	const key = new KeyObject();
	materials.set(key, material);
	return key;
}

const wrongType = (got, want) =>
	codedError(TypeError, "ERR_CRYPTO_INVALID_KEY_OBJECT_TYPE", `Invalid key object type ${got}, expected ${want}.`);

// storedMaterial returns the material of a KeyObject or a CryptoKey, and otherwise undefined.
function storedMaterial(key) {
	if (key?.[Symbol.toStringTag] !== "CryptoKey") return materials.get(key);
	const handle = host.cryptoKeyHandle(key);
	return handle && (key.type === "secret" ? { type: "secret", bytes: new Uint8Array(host.secretBytes(handle)) } : host.describeKey(handle));
}

// secretOf returns the bytes of a secret key, which may also be a string or a buffer.
function secretOf(key, encoding) {
	const material = storedMaterial(key);
	if (material === undefined) return bytesOf(key, "key", encoding);
	if (material.type !== "secret") throw wrongType(material.type, "secret");
	return material.bytes;
}

// materialOf converts any form of an asymmetric key. A private key can stand for its public key.
function materialOf(input, type) {
	const { key, format = "pem", encoding } = input?.key === undefined ? { key: input } : input;
	const material = storedMaterial(key) ?? host.parseKey(`${format}`, bytesOf(format === "jwk" ? JSON.stringify(key) : key, "key", encoding));
	if (material.type === "private" && type === "public") return host.publicKey(material.handle);
	if (material.type !== type) throw wrongType(material.type, type);
	return material;
}

function generateKeyPairSync(type, { modulusLength = 0, publicExponent = 65537, namedCurve, publicKeyEncoding, privateKeyEncoding } = {}) {
	const algorithm = { __proto__: null, rsa: "RSA-PSS", ec: "ECDSA", ed25519: "Ed25519", x25519: "X25519" }[type];
	if (algorithm === undefined) throw unsupported(`the key type ${type}`);
	if (publicExponent !== 65537) throw unsupported("a publicExponent other than 65537");
	const curve = Object.keys(opensslCurves).find((name) => opensslCurves[name] === namedCurve) ?? `${namedCurve}`;
	const privateKey = newKey(host.generateKey(algorithm, checkInteger(modulusLength, "modulusLength", 0), curve));
	const encoded = (key, options) => (options ? key.export(options) : key);
	return {
		publicKey: encoded(newKey(materialOf(privateKey, "public")), publicKeyEncoding),
		privateKey: encoded(privateKey, privateKeyEncoding),
	};
}

const generateKeyPair = withCallback(generateKeyPairSync, (pair) => [pair.publicKey, pair.privateKey]);
generateKeyPair[Symbol.for("nodejs.util.promisify.custom")] = async (type, options) => generateKeyPairSync(type, options);

module.exports = {
	secretOf,
	handleOf: (key, type) => materialOf(key, type).handle,
	exported: {
		KeyObject, generateKeyPair, generateKeyPairSync,
		createSecretKey: (key, encoding) => newKey({ type: "secret", bytes: new Uint8Array(bytesOf(key, "key", encoding)) }),
		createPublicKey: (key) => newKey(materialOf(key, "public")),
		createPrivateKey: (key) => newKey(materialOf(key, "private")),
	},
};
