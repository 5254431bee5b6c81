// Command holdfast-bench benchmarks Holdfast processes over the network.
//
//	holdfast-bench            one node against minimal baseline servers
//	holdfast-bench cluster    three nodes against their targets: etcd, overload, sockets and alarms
//	holdfast-bench auth       throughput with JSON Web Tokens against no authentication
//	holdfast-bench tracing    throughput with 1% of requests traced and an open console against neither
//	holdfast-bench idle       CPU and memory of an idle cluster
//	holdfast-bench sql        SQL storage against key-value storage, plain SQLite and workerd
//	holdfast-bench sql-many   three nodes with 100,000 databases
//	holdfast-bench sql-large  one database of more than 1 GiB
//	holdfast-bench js         JavaScript classes against Go classes and workerd
//	holdfast-bench hogs       latency of a Go class while JavaScript objects loop forever
//	holdfast-bench rooms      20 Hz game rooms against Colyseus, during a rolling restart, and beside heavy writers
//
// The default benchmark has three baselines: an empty net/http handler for throughput, one fdatasync
// for latency, and a plain loop of socket writes for broadcasts. It also reports the memory per
// object and per socket.
//
// The compared systems run in alternation, so noise affects them equally. The ratios are therefore
// more reliable than the absolute numbers.
package main
