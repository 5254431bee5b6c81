// The global Buffer of the nodejs_compat flag. Its polyfill is evaluated on first use.
const define = (value) => Object.defineProperty(globalThis, "Buffer", { value, writable: true, configurable: true });

Object.defineProperty(globalThis, "Buffer", {
	configurable: true,
	set: define,
	get() {
		define(undefined); // the polyfill looks for a global Buffer
		// While node:buffer is being evaluated, its exports are empty, and it sets the global itself.
		return require("node:buffer").Buffer;
	},
});
