// node:util: the polyfill, with replacements for the functions that it only approximates.
import { defineUnavailable, format, inspect } from "holdfast:node";

const polyfill = require("holdfast:polyfill/util");
const deepEqual = require("holdfast:own/util/deep_equal");
const custom = Symbol.for("nodejs.util.promisify.custom");

function promisify(f) {
	if (typeof f !== "function") throw new TypeError('The "original" argument must be of type function.');
	return f[custom] ?? function (...args) {
		return new Promise((resolve, reject) => f.call(this, ...args, (error, value) => (error ? reject(error) : resolve(value))));
	};
}

const replacements = {
	TextDecoder,
	TextEncoder,
	types: require("node:util/types"),
	format: (...args) => format(args),
	formatWithOptions: (_, ...args) => format(args),
	inspect: Object.assign((value, options) => inspect(value, options?.depth === null ? Infinity : options?.depth), {
		custom: Symbol.for("nodejs.util.inspect.custom"),
	}),
	debuglog: () => Object.assign(() => {}, { enabled: false }),
	deprecate: (f) => f,
	inherits(child, parent) {
		child.super_ = parent;
		Object.setPrototypeOf(child.prototype, parent.prototype);
	},
	promisify: Object.assign(promisify, { custom }),
	callbackify: (f) => function (...args) {
		const callback = args.pop();
		f.apply(this, args).then(
			(value) => queueMicrotask(() => callback(null, value)),
			(reason) => queueMicrotask(() => callback(reason || Object.assign(new Error("Promise was rejected with a falsy value"), { reason }))),
		);
	},
	isDeepStrictEqual: (a, b) => deepEqual(a, b, true),
};

defineUnavailable(replacements, "util", "convertProcessSignalToExitCode", "diff", "setTraceSigInt");

// The prototype of a placeholder provides its members.
module.exports = { __proto__: Object.getPrototypeOf(polyfill), ...polyfill, ...replacements };
