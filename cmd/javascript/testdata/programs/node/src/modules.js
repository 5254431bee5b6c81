import assert from "node:assert";
import strict from "node:assert/strict";
import { Buffer as Imported } from "node:buffer";
import EventEmitter, { once } from "node:events";
import { createRequire } from "node:module";
import os from "node:os";
import path from "node:path";
import { performance as importedPerformance } from "node:perf_hooks";
import importedProcess from "node:process";
import querystring from "node:querystring";
import { Readable, Transform, Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { ReadableStream as ImportedStream } from "node:stream/web";
import { StringDecoder } from "node:string_decoder";
import { setTimeout as wait } from "node:timers/promises";
import { isatty } from "node:tty";
import url from "node:url";
import util from "util";

export async function assertions() {
	assert.deepStrictEqual({ a: [1] }, { a: [1] });
	assert.throws(() => assert(false, "why"), { message: "why" });
	assert.throws(() => assert.throws(() => {}), assert.AssertionError);
	await assert.rejects(Promise.reject(new TypeError("a")), /TypeError: a/);
	return Promise.resolve().then(() => strict.equal(1, "1")).catch((error) => [error.name, error.code]);
}

export function deepEquality() {
	const cycle = () => {
		const a = {};
		return Object.assign(a, { a });
	};
	return [
		[[1], ["1"]], [{ a: undefined }, {}], [new Date(1), new Date(2)], [new Map([[{}, 1]]), new Map([[{}, 1]])], [new Set([1]), new Set([2])],
		[Buffer.of(1), Buffer.of(2)], [new Error("a"), new Error("b")], [cycle(), cycle()], [{ a: 1, b: NaN }, { b: NaN, a: 1 }], [[], {}],
	].map(([a, b]) => util.isDeepStrictEqual(a, b));
}

export const buffers = () => [
	Buffer === Imported, globalThis.Buffer === Imported, Buffer.from([251, 255, 254, 1]).toString("base64url"),
	Buffer.from("-__-AQ", "base64url").toString("hex"), Buffer.byteLength("-__-AQ", "base64url"), Buffer.isEncoding("base64url"),
	Buffer.concat([Buffer.from("é"), Buffer.from("00", "hex")]).toJSON(), `${Buffer.alloc(8, 1).readBigUInt64BE()}`,
];

export async function events() {
	const emitter = new (class extends EventEmitter {})();
	const next = once(emitter, "x");
	EventEmitter.call(emitter);
	return [emitter.emit("x", 1, 2), await next, emitter.emit("x")];
}

export const paths = () => [
	path.join("a", "..", "b", "c.txt"), path.resolve("/a", "./b"), path.relative("/a/b", "/a/c"), path.extname("a.tar.gz"),
	path.posix.dirname("/a/b"), path.basename("/a/b.js", ".js"),
];

export const environment = async () => [
	process === importedProcess, global === globalThis, process.env.WORD, /^v\d+\.\d+\.\d+$/.test(process.version), typeof process.hrtime.bigint(),
	await new Promise((resolve) => process.nextTick(resolve, 7)), os.EOL, isatty(1), typeof importedPerformance.now(),
	typeof createRequire("/"), ImportedStream === ReadableStream,
];

export async function streams() {
	const chunks = [];
	await pipeline(
		Readable.from(["a", "b", "c"]),
		new Transform({ transform: (chunk, _, done) => done(null, `${chunk}`.toUpperCase()) }),
		new Writable({ highWaterMark: 1, write: (chunk, _, done) => setTimeout(() => done(void chunks.push(`${chunk}`))) }),
	);
	const failing = new Writable({ write: (chunk, _, done) => done(new Error("full")) });
	const decoder = new StringDecoder();
	return [
		chunks.join(""), await pipeline(Readable.from(["a"]), failing).catch((error) => error.message),
		decoder.write(Buffer.of(0xc3)), decoder.write(Buffer.of(0xa9)),
	];
}

export async function timers() {
	let fired = false;
	setTimeout(() => (fired = true), 1);
	return [await wait(5, "value"), fired, await wait(60000, "", { signal: AbortSignal.abort() }).catch((error) => error.code)];
}

export const urls = () => [
	{ ...querystring.parse("a=1&a=2&b=%C3%A9") }, querystring.stringify({ a: [1, 2], b: "x y" }),
	url.parse("https://example.com/a?b=1", true).query.b, url.fileURLToPath("file:///a%20b"), url.URL === URL,
];

export async function utilities() {
	function Child() {}
	Child.prototype.own = true;
	util.inherits(Child, EventEmitter);
	return [
		util.format("%s has %d %j", "ada", 2, { a: 1 }, [1]), util.inspect({ a: new Map([[1, "b"]]), c: { d: { e: 1 } } }, { depth: 1 }),
		await util.promisify(util.callbackify(async (n) => n + 1))(1), new Child().own, new Child() instanceof EventEmitter,
		util.types.isUint8Array(Buffer.alloc(1)), util.types.isNativeError(new TypeError()), util.types.isStringObject("a"),
		new util.TextEncoder().encode("é").length,
	];
}

// Like Astro, this module starts a compilation while it loads, and ignores the failure.
const emptyModule = new Uint8Array([0, 97, 115, 109, 1, 0, 0, 0]);
WebAssembly.compile(emptyModule).then(WebAssembly.instantiate);

export async function webAssembly() {
	const attempts = [WebAssembly.compile(emptyModule), WebAssembly.instantiate(emptyModule), (async () => new WebAssembly.Module(emptyModule))()];
	return (await Promise.allSettled(attempts)).map(({ reason }) => [reason.name, reason instanceof WebAssembly.CompileError]);
}
