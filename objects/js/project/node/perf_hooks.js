// node:perf_hooks, without observers and histograms.
import { defineUnavailable } from "holdfast:node";

module.exports = defineUnavailable({ performance, Performance, PerformanceEntry, PerformanceMark, PerformanceMeasure }, "perf_hooks",
	"createHistogram", "eventLoopUtilization", "importHistogram", "monitorEventLoopDelay", "timerify");
