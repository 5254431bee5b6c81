// node:stream: the base class Stream, which inherits the polyfill's exports.
//
// The polyfill exports Readable instead of Stream. Stream also works without the polyfill, because
// some libraries, such as jsonwebtoken, use it only as an event emitter.
const EventEmitter = require("node:events");
const polyfill = require("holdfast:polyfill/stream");

function Stream(options) {
	EventEmitter.call(this, options);
}
const installed = Object.hasOwn(polyfill, "Readable");
Stream.prototype = installed ? Object.getPrototypeOf(polyfill.Readable.prototype) : Object.create(EventEmitter.prototype);
Stream.Stream = Stream;

module.exports = Object.setPrototypeOf(Stream, polyfill);
