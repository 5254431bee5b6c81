// node:buffer: the polyfill, plus the encoding base64url and some aliases.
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
	for (const encoding of ["ascii", "base64", "base64url", "hex", "latin1", "ucs2", "utf8"]) {
		prototype[`${encoding}Slice`] ??= function (start, end) {
			return this.toString(encoding, start, end);
		};
		prototype[`${encoding}Write`] ??= function (text, offset = 0, length = this.length - offset) {
			return this.write(text, offset, length, encoding);
		};
	}
	for (const name of ["readBigUInt64BE", "readBigUInt64LE", "writeBigUInt64BE", "writeBigUInt64LE"]) {
		prototype[name.replace("UInt", "Uint")] ??= prototype[name];
	}
	if ("Buffer" in globalThis) globalThis.Buffer = Buffer; // see global_buffer.js
}

module.exports = buffer;
