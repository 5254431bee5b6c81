// node:process. A Worker has no arguments, working directory or signals.
import { env } from "cloudflare:workers";

const version = "22.19.0";
const stream = (write) => ({ isTTY: false, write: (text) => (write(`${text}`.replace(/\n$/, "")), true) });

function hrtime([seconds, nanoseconds] = [0, 0]) {
	const elapsed = Math.round(performance.now() * 1e6) - seconds * 1e9 - nanoseconds;
	return [Math.floor(elapsed / 1e9), elapsed % 1e9];
}
hrtime.bigint = () => BigInt(Math.round(performance.now() * 1e6));

const process = {
	env: Object.fromEntries(Object.entries(env).filter(([, value]) => typeof value === "string")),
	version: `v${version}`,
	versions: { node: version },
	release: { name: "node" },
	platform: "linux",
	arch: "x64",
	pid: 1,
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
	exit() {
		throw new Error("process.exit() is not available in Holdfast.");
	},
};
// The process emits no events, so listeners need not be kept.
for (const name of ["on", "once", "off", "addListener", "removeListener", "removeAllListeners"]) process[name] = () => process;

module.exports = process;
