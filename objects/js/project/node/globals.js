// The globals of the nodejs_compat flag. esbuild injects each one into the sources that use it.
import { env } from "cloudflare:workers";
export { Buffer } from "node:buffer";
export { variables as "process.env" };

const variables = /* @__PURE__ */ stringBindings();

function stringBindings() {
	return Object.fromEntries(Object.entries(env).filter(([, value]) => typeof value === "string"));
}
