// Argument handling for node:crypto.
import { cryptoFunctions } from "holdfast:node";

const { Buffer } = require("node:buffer");

const codedError = (Class, code, message) => Object.assign(new Class(message), { code });
const unsupported = (what) => new Error(`node:crypto: ${what} is not available in Holdfast. See docs/reference/compatibility.md.`);

const encoder = new TextEncoder();

// bytesOf returns the bytes of a string, or a Uint8Array that shares the memory of a buffer.
function bytesOf(value, name, encoding) {
	if (typeof value === "string") return encoding && encoding !== "buffer" ? Buffer.from(value, encoding) : encoder.encode(value);
	if (value instanceof ArrayBuffer) return new Uint8Array(value);
	if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
	throw codedError(TypeError, "ERR_INVALID_ARG_TYPE", `The "${name}" argument must be a string, an ArrayBuffer or a view of one.`);
}

function concat(chunks) {
	const all = new Uint8Array(chunks.reduce((size, chunk) => size + chunk.length, 0));
	chunks.reduce((offset, chunk) => (all.set(chunk, offset), offset + chunk.length), 0);
	return all;
}

function checkInteger(value, name, min, max = 2 ** 31 - 1) {
	if (typeof value !== "number") throw codedError(TypeError, "ERR_INVALID_ARG_TYPE", `The "${name}" argument must be a number.`);
	if (Number.isSafeInteger(value) && value >= min && value <= max) return value;
	throw codedError(RangeError, "ERR_OUT_OF_RANGE", `The value of "${name}" must be an integer from ${min} to ${max}. Received ${value}`);
}

const hashNames = { __proto__: null, md5: "MD5", sha1: "SHA-1", sha224: "SHA-224", sha256: "SHA-256", sha384: "SHA-384", sha512: "SHA-512" };

// hashName converts a name such as sha256 or RSA-SHA256 to that of the Web Cryptography API.
function hashName(algorithm) {
	const name = hashNames[`${algorithm}`.toLowerCase().replace(/^rsa-|withrsaencryption$|-/g, "")];
	if (name === undefined) throw unsupported(`the digest ${algorithm}`);
	return name;
}

// withCallback returns a function that calls f. If its last argument is a callback, it passes the
// outcome to that callback in a microtask. Invalid arguments throw at once, as in Node.js.
const withCallback = (f, toArguments = (result) => [result]) => (...args) => {
	if (typeof args.at(-1) !== "function") return f(...args);
	const callback = args.pop();
	try {
		const results = toArguments(f(...args));
		queueMicrotask(() => callback(null, ...results));
	} catch (error) {
		if (error instanceof TypeError || error instanceof RangeError) throw error;
		queueMicrotask(() => callback(error));
	}
};

module.exports = { bytesOf, checkInteger, codedError, concat, hashName, hashNames, host: cryptoFunctions(), unsupported, withCallback };
