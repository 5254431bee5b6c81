// node:buffer: the polyfill, plus the encoding base64url.
const buffer = require("holdfast:polyfill/buffer");
const { Buffer } = buffer;

// A placeholder for a missing polyfill has no methods to extend.
if (Buffer.prototype instanceof Uint8Array) {
	const { from, byteLength, isEncoding, prototype } = Buffer;
	const { toString, write } = prototype;
	const isURL = (encoding) => typeof encoding === "string" && encoding.toLowerCase() === "base64url";
	// The polyfill's decoder for base64 accepts both alphabets.
	const decodable = (encoding) => (isURL(encoding) ? "base64" : encoding);

	Buffer.isEncoding = (encoding) => isEncoding(decodable(encoding));
	Buffer.from = (value, encoding, length) => from(value, decodable(encoding), length);
	Buffer.byteLength = (value, encoding) => byteLength(value, decodable(encoding));
	prototype.write = function (text, ...rest) {
		return write.call(this, text, ...rest.map(decodable));
	};
	prototype.toString = function (...args) {
		if (!isURL(args[0])) return toString.apply(this, args);
		return toString.call(this, "base64", args[1], args[2]).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
	};
	if ("Buffer" in globalThis) globalThis.Buffer = Buffer; // see global_buffer.js
}

module.exports = buffer;
