// Command holdfast-bench measures Holdfast processes over the network. It needs Linux.
//
//	holdfast-bench [flags] BENCHMARK...
//
// Run it without arguments for the list of benchmarks. The results are in
// docs/reference/benchmarks.md.
//
// Clients send at a fixed rate, and the result is the servers' CPU time per operation. With -saturate
// they send as fast as they can, and the result is the throughput. The trials of a benchmark run in
// alternation, so that noise affects them equally. So do several builds, for a paired comparison:
//
//	holdfast-bench -node before,after writes
//
// A benchmark is a function that starts servers and adds trials to a session. A trial is a load on some
// servers, and optionally something that happens meanwhile. To measure a new protocol, implement client.
package main
