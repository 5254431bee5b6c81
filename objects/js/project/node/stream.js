// node:stream: the base class Stream, which inherits the polyfill's exports.
//
// The polyfill exports Readable instead of Stream. Without the polyfill, streams can still be created
// and used as event emitters, but their other methods throw. That is enough for jsonwebtoken, and for
// the console that Cloudflare's Vite plugin adds to a Worker.
const EventEmitter = require("node:events");
const polyfill = require("holdfast:polyfill/stream");

function Stream(options) {
	EventEmitter.call(this, options);
}
const installed = Object.hasOwn(polyfill, "Readable");
Stream.prototype = installed ? Object.getPrototypeOf(polyfill.Readable.prototype) : Object.create(EventEmitter.prototype);
Stream.Stream = Stream;

if (!installed) {
	const readable = ["read", "push", "unshift", "pipe", "unpipe", "pause", "resume", "setEncoding", "toArray", "destroy"];
	const writable = ["write", "end", "cork", "uncork", "setDefaultEncoding", "destroy"];
	const both = [...readable, ...writable];
	for (const [name, methods] of Object.entries({ Readable: readable, Writable: writable, Duplex: both, Transform: both, PassThrough: both })) {
		const missing = polyfill[name];
		function Class(options) {
			Stream.call(this, options);
		}
		Object.setPrototypeOf(Class.prototype, Stream.prototype);
		for (const method of methods) Class.prototype[method] = missing[method];
		Stream[name] = Object.setPrototypeOf(Class, missing);
	}
}

module.exports = Object.setPrototypeOf(Stream, polyfill);
