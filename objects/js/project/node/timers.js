// node:timers. Timers are identified by numbers, as in the web API.
import { defineUnavailable } from "holdfast:node";

module.exports = {
	setTimeout, setInterval, setImmediate, clearTimeout, clearInterval, clearImmediate,
	promises: require("node:timers/promises"),
};
defineUnavailable(module.exports, "timers", "active", "enroll", "unenroll");
