// node:perf_hooks, without observers and histograms.
module.exports = { performance };
