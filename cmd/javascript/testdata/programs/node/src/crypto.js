import crypto, { createCipheriv, createDecipheriv, createHash, createHmac } from "node:crypto";
import { promisify } from "node:util";
import signatures from "./signatures.json";

const bytes = (length, first = 0) => Buffer.from(Array.from({ length }, (_, i) => first + i));
const hex = (data) => Buffer.from(data).toString("hex");

function throws(f) {
	try {
		f();
		return false;
	} catch {
		return true;
	}
}

export function hashes() {
	const running = createHash("SHA256").update("a");
	const changed = bytes(3);
	const before = createHash("md5").update(changed);
	changed.fill(0);
	return [
		...["md5", "sha1", "sha224", "sha256", "sha384", "sha512"].map((name) => createHash(name).update("é").update("00ff", "hex").digest("base64url")),
		running.copy().update("b").digest("hex"), running.digest("hex"), before.digest("hex"), crypto.hash("sha1", ""),
		throws(() => running.update("c")), throws(() => createHash("none")), throws(() => createHash("md5").update(1)),
	];
}

export const hmacs = () =>
	["", "key", bytes(200), crypto.createSecretKey(bytes(32))].map((key) => createHmac("sha256", key).update("text").digest("hex"));

export async function keyForms() {
	const mac = (key, options) => createHmac("sha256", key, options).update("text").digest("hex");
	const secret = await crypto.subtle.importKey("raw", bytes(16), { name: "HMAC", hash: "SHA-256" }, true, ["sign"]);
	const pair = await crypto.subtle.generateKey("Ed25519", true, ["sign", "verify"]);
	return [
		mac(hex(bytes(16)), { encoding: "hex" }) === mac(bytes(16)), mac(secret) === mac(bytes(16)), throws(() => mac(pair.publicKey)),
		crypto.verify(null, bytes(4), pair.publicKey, crypto.sign(null, bytes(4), pair.privateKey)),
	];
}

export const derivations = async () => [
	hex(crypto.pbkdf2Sync("password", "salt", 100, 40, "sha256")),
	hex(await promisify(crypto.pbkdf2)("", bytes(4), 1, 8, "sha512")),
	hex(crypto.hkdfSync("sha256", "secret", "salt", "info", 20)),
	hex(crypto.scryptSync("password", "salt", 16, { N: 64, r: 2, p: 2 })),
	hex(await promisify(crypto.scrypt)("password", "salt", 16)),
	throws(() => crypto.scryptSync("password", "salt", 16, { N: 3 })),
	throws(() => crypto.scryptSync("password", "salt", 16, { N: 1 << 16 })),
	throws(() => crypto.pbkdf2Sync("password", "salt", 0, 8, "sha1")),
];

export async function random() {
	return [
		Buffer.isBuffer(await promisify(crypto.randomBytes)(4)),
		[...new Set(Array.from({ length: 200 }, () => crypto.randomInt(-1, 2)))].sort(),
		crypto.randomUUID().length, throws(() => crypto.randomInt(3, 3)), throws(() => crypto.randomBytes(-1)),
	];
}

export const comparison = () => [
	crypto.timingSafeEqual(bytes(4), bytes(4)), crypto.timingSafeEqual(bytes(4), bytes(4, 1)),
	throws(() => crypto.timingSafeEqual(bytes(4), bytes(5))),
];

export function ciphers() {
	const text = "Grüße aus Köln, 世界 😀 and more than two blocks";
	return [["aes-128-cbc", 16, 16], ["aes-192-ctr", 24, 16], ["aes-256-gcm", 32, 12], ["aes-256-gcm", 32, 16]].map(([name, keySize, ivSize]) => {
		const gcm = name.endsWith("gcm");
		const start = (create) => {
			const cipher = create(name, bytes(keySize), bytes(ivSize, 9));
			return gcm ? cipher.setAAD(bytes(5)) : cipher;
		};
		const cipher = start(createCipheriv);
		const parts = [cipher.update(text.slice(0, 4), "utf8", "base64"), cipher.update(text.slice(4), "utf8", "base64"), cipher.final("base64")];
		const tag = gcm ? cipher.getAuthTag() : undefined;
		const decrypt = (data) => {
			const decipher = start(createDecipheriv);
			if (gcm) decipher.setAuthTag(tag);
			return `${Buffer.concat([...Array.from(data, (byte) => decipher.update(Buffer.of(byte))), decipher.final()])}`;
		};
		const data = Buffer.from(parts.join(""), "base64");
		return [parts.join(""), gcm && hex(tag), decrypt(data), throws(() => decrypt(data.map((byte) => byte ^ 1)))];
	});
}

export function cipherEdges() {
	const unpadded = createCipheriv("aes-128-cbc", bytes(16), bytes(16)).setAutoPadding(false);
	return [
		hex(unpadded.update(bytes(16))), hex(unpadded.final()), hex(createCipheriv("aes-128-cbc", bytes(16), bytes(16)).final()),
		throws(() => createDecipheriv("aes-128-gcm", bytes(16), bytes(12)).final()),
		throws(() => createDecipheriv("aes-128-gcm", bytes(16), bytes(12)).setAuthTag(bytes(0)).final()),
		throws(() => createCipheriv("aes-256-cbc", bytes(16), bytes(16))),
		throws(() => createCipheriv("aes-128-cbc", bytes(16), bytes(12))),
	];
}

export const foreignSignatures = () => signatures.filter(({ options }) => !options.padding).map(({ type, options, key, signature }) => {
	const parsed = crypto.createPublicKey(key);
	const verify = (text) => crypto.createVerify("SHA256").update(text).verify({ key, ...options }, signature, "base64");
	return [
		verify("signed by OpenSSL"), verify("something else"), parsed.type, parsed.asymmetricKeyType,
		parsed.asymmetricKeyDetails.modulusLength ?? parsed.asymmetricKeyDetails.namedCurve,
		parsed.export({ type, format: "pem" }) === key, throws(() => crypto.createPrivateKey(key)),
	];
});

export function ed25519() {
	const der = Buffer.concat([Buffer.from("302e020100300506032b657004220420", "hex"), bytes(32)]);
	const key = crypto.createPrivateKey({ key: der, format: "der", type: "pkcs8" });
	const signature = crypto.sign(null, bytes(3), key);
	const { x } = crypto.createPublicKey(key).export({ format: "jwk" });
	const imported = crypto.createPublicKey({ key: { kty: "OKP", crv: "Ed25519", x }, format: "jwk" });
	return [hex(signature), x, crypto.verify(null, bytes(3), imported, signature), imported.equals(crypto.createPublicKey(key))];
}

// In cases whose names begin with "node", workerd differs from Node.js, whose results are expected.
export function nodeCrypto() {
	const start = (create) => create("aes-128-ctr", bytes(16), bytes(16));
	const decipher = start(createDecipheriv);
	const { key, options, signature } = signatures.find(({ options }) => options.padding);
	const part = crypto.randomFillSync(Buffer.alloc(48), 16, 16);
	const short = createCipheriv("aes-128-gcm", bytes(16), bytes(12), { authTagLength: 12 });
	return [
		[0, 16, 32].map((start) => part.subarray(start, start + 16).some(Boolean)),
		hex(short.update("a")), hex(short.final()), hex(short.getAuthTag()),
		crypto.randomBytes(70000).subarray(-16).some(Boolean),
		Array.from(start(createCipheriv).update("aé世😀"), (byte) => decipher.update(Buffer.of(byte), undefined, "utf8")),
		crypto.verify("sha256", Buffer.from("signed by OpenSSL"), { key, ...options }, Buffer.from(signature, "base64")),
		crypto.createPublicKey(key).export({ type: "pkcs1", format: "pem" }) === key,
	];
}

export function nodeCipherKeyEncoding() {
	const encrypt = (key, options) => hex(createCipheriv("aes-128-ctr", key, bytes(16), options).update("text"));
	return encrypt(hex(bytes(16)), { encoding: "hex" }) === encrypt(bytes(16));
}
