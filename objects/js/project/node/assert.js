// node:assert. unenv's version compares values as JSON and drops messages.
import { defineUnavailable } from "holdfast:node";
import { inspect } from "holdfast:node";

const deepEqual = require("holdfast:own/util/deep_equal");

class AssertionError extends Error {
	name = "AssertionError";
	code = "ERR_ASSERTION";

	constructor({ message, actual, expected, operator }) {
		super(message ?? `Expected ${inspect(actual)} ${operator} ${inspect(expected)}`);
		Object.assign(this, { actual, expected, operator, generatedMessage: message === undefined });
	}
}

function check(holds, operator, actual, expected, message) {
	if (!holds) throw message instanceof Error ? message : new AssertionError({ message, actual, expected, operator });
}

// matches reports whether a thrown value fits a class, a regular expression, a function or an object.
function matches(error, expected) {
	if (expected instanceof RegExp) return expected.test(String(error));
	if (typeof expected === "function") {
		if (expected.prototype && error instanceof expected) return true;
		return expected !== Error && !(expected.prototype instanceof Error) && expected(error) === true;
	}
	const keys = [...Object.keys(expected), ...(expected instanceof Error ? ["name", "message"] : [])];
	return keys.every((key) => (expected[key] instanceof RegExp ? expected[key].test(error?.[key]) : deepEqual(error?.[key], expected[key], true)));
}

// thrown is empty, or holds the thrown value.
function checkThrown(operator, thrown, expected, message) {
	if (typeof expected === "string") [expected, message] = [undefined, expected];
	check(thrown.length > 0 && (expected === undefined || matches(thrown[0], expected)), operator, thrown[0], expected, message);
}

const ok = (value, message) => check(value, "==", value, true, message);
const settle = (f) => (typeof f === "function" ? f() : f);
const assert = Object.assign((value, message) => ok(value, message), {
	AssertionError,
	ok,
	fail: (message = "Failed") => check(false, "fail", undefined, undefined, message),
	ifError: (value) => check(value === undefined || value === null, "ifError", value, null),
	throws(f, expected, message) {
		try {
			f();
		} catch (error) {
			return checkThrown("throws", [error], expected, message);
		}
		checkThrown("throws", [], expected, message);
	},
	rejects: async (f, expected, message) => checkThrown("rejects", await settle(f).then(() => [], (error) => [error]), expected, message),
	doesNotThrow: (f) => void f(),
	doesNotReject: async (f) => void await settle(f),
});
for (const [name, negation, holds] of [
	["equal", "notEqual", (a, b) => a == b || Object.is(a, b)],
	["strictEqual", "notStrictEqual", Object.is],
	["deepEqual", "notDeepEqual", (a, b) => deepEqual(a, b, false)],
	["deepStrictEqual", "notDeepStrictEqual", (a, b) => deepEqual(a, b, true)],
	["match", "doesNotMatch", (text, pattern) => pattern.test(text)],
]) {
	assert[name] = (a, b, message) => check(holds(a, b), name, a, b, message);
	assert[negation] = (a, b, message) => check(!holds(a, b), negation, a, b, message);
}
defineUnavailable(assert, "assert", "Assert", "partialDeepStrictEqual");
const strict = Object.assign((value, message) => ok(value, message), assert, {
	equal: assert.strictEqual, notEqual: assert.notStrictEqual, deepEqual: assert.deepStrictEqual, notDeepEqual: assert.notDeepStrictEqual,
});
assert.strict = strict.strict = strict;

module.exports = assert;
