// node:events: the polyfill, adapted to subclasses that are plain functions, such as streams.
const Polyfill = require("holdfast:polyfill/events");

if (Object.hasOwn(Polyfill.prototype, "emit")) {
	// unenv's EventEmitter is a class, on which EventEmitter.call(this) would throw.
	function EventEmitter(options) {
		// A Duplex calls this twice, and must keep the listeners that it adds in between.
		if (!Object.hasOwn(this, "_events")) Object.assign(this, new Polyfill(options));
	}
	const { prototype, name, length, ...statics } = Object.getOwnPropertyDescriptors(Polyfill);
	Object.defineProperties(EventEmitter, { ...statics, EventEmitter: { value: EventEmitter, enumerable: true } });
	EventEmitter.prototype = Polyfill.prototype;
	// A subclass may replace both names of a method with one function that calls the original.
	const { addListener, removeListener } = Polyfill.prototype;
	Object.assign(Polyfill.prototype, { constructor: EventEmitter, on: addListener, off: removeListener });
	module.exports = EventEmitter;
} else {
	module.exports = Polyfill; // a placeholder
}
