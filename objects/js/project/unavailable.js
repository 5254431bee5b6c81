// unavailable returns a placeholder for a binding or module. The placeholder and its members throw
// when they are called or converted to a primitive, but not when they are read: libraries search env
// for bindings, and extend or wrap functions that they never call.
function unavailable(name, reason) {
	function fail() {
		throw new Error(`${name} is not available in Holdfast: ${reason}. See docs/reference/compatibility.md.`);
	}
	// The Proxy is the prototype, because esbuild copies a module's exports but keeps their prototype.
	return Object.setPrototypeOf(fail, new Proxy(Function.prototype, {
		get(target, key, receiver) {
			if (key === Symbol.toPrimitive) return fail;
			const ordinary = typeof key === "symbol" || key in target || ["then", "toJSON", "__esModule"].includes(key);
			return ordinary ? Reflect.get(target, key, receiver) : unavailable(`${name}.${key}`, reason);
		},
	}));
}
