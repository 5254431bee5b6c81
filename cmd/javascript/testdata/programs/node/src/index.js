// The Worker runs all cases and responds with their results, which expected.json records for workerd.
import * as crypto from "./crypto.js";
import * as libraries from "./libraries.js";
import * as modules from "./modules.js";

export default {
	async fetch() {
		const results = {};
		for (const [name, run] of Object.entries({ ...crypto, ...libraries, ...modules })) {
			try {
				results[name] = await run();
			} catch (error) {
				results[name] = `${error}\n${error.stack}`;
			}
		}
		return Response.json(results);
	},
};
