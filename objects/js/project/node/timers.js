// node:timers. Timers are identified by numbers, as in the web API.
module.exports = {
	setTimeout, setInterval, setImmediate, clearTimeout, clearInterval, clearImmediate,
	promises: require("node:timers/promises"),
};
