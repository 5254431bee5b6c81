// node:process. A Worker has no arguments, working directory or signals.
import { env } from "cloudflare:workers";
import { defineUnavailable } from "holdfast:node";

const version = "22.19.0";
const stream = (write) => ({ isTTY: false, write: (text) => (write(`${text}`.replace(/\n$/, "")), true) });

function hrtime([seconds, nanoseconds] = [0, 0]) {
	const elapsed = Math.round(performance.now() * 1e6) - seconds * 1e9 - nanoseconds;
	return [Math.floor(elapsed / 1e9), elapsed % 1e9];
}
hrtime.bigint = () => BigInt(Math.round(performance.now() * 1e6));

// Unlike a binding, a variable is a JSON value.
const isVariable = (value) => Object(value) !== value || Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype;

const process = {
	[Symbol.toStringTag]: "process",
	env: Object.fromEntries(Object.entries(env).filter(([, value]) => isVariable(value))
		.map(([name, value]) => [name, typeof value === "string" ? value : JSON.stringify(value)])),
	getBuiltinModule: (name) => require("holdfast:builtins")(name),
	title: "workerd",
	features: {},
	version: `v${version}`,
	versions: { node: version },
	release: { name: "node" },
	platform: "linux",
	arch: "x64",
	pid: 1,
	ppid: 0,
	argv0: "workerd",
	execPath: "",
	argv: [],
	execArgv: [],
	stdout: stream((text) => console.log(text)),
	stderr: stream((text) => console.error(text)),
	hrtime,
	cwd: () => "/",
	uptime: () => performance.now() / 1000,
	nextTick: (callback, ...args) => queueMicrotask(() => callback(...args)),
	emitWarning: (warning) => console.warn(warning),
	emit: () => false,
	listeners: () => [],
	rawListeners: () => [],
	eventNames: () => [],
	listenerCount: () => 0,
	getMaxListeners: () => 10,
	// As on Cloudflare, a script cannot measure its memory or CPU time.
	memoryUsage: () => ({ rss: 0, heapTotal: 0, heapUsed: 0, external: 0, arrayBuffers: 0 }),
	cpuUsage: () => ({ user: 0, system: 0 }),
};
// The process emits no events, so listeners need not be kept.
for (const name of [
	"on", "once", "off", "addListener", "prependListener", "prependOnceListener", "removeListener", "removeAllListeners", "setMaxListeners",
]) process[name] = () => process;

// Functions that libraries call only if they exist, such as getuid, stay undefined.
module.exports = defineUnavailable(process, "process", "abort", "availableMemory", "chdir", "constrainedMemory", "dlopen", "execve", "exit",
	"getActiveResourcesInfo", "kill", "loadEnvFile", "openStdin", "resourceUsage", "threadCpuUsage", "umask");
