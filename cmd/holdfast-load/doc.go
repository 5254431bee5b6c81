// Command holdfast-load generates load on a running cluster and checks that its guarantees hold.
//
//	holdfast-load --url http://127.0.0.1:8080 --duration 1m
//
// Its clients increment counters, append to logs and send chat messages, and continue after
// failures. At the end it checks for lost writes, duplicates, stale reads and missing messages. The
// report also lists failed requests by cause, and the longest outages. The workloads and exit codes
// are those of holdfast-chaos.
//
// Without --duration, the run continues until it is stopped. With --control, it can be divided into
// steps that are reported separately:
//
//	holdfast-load --url http://127.0.0.1:8080 --control 127.0.0.1:8099 &
//	holdfast-load mark "kill node 2"
//	holdfast-load mark --planned "stop node 3"
//	holdfast-load finish
//
// During a planned step, every request through the first --url must succeed. Otherwise the exit
// code is 2, unless a more serious problem was found.
//
// Each --url has its own clients, which do not fail over. Pass both a load balancer and its nodes
// to see which failures the load balancer causes.
//
// A client uses one connection, and reconnects after a failure and after every 50 requests. The
// dial timeout is two seconds. Like any net/http client, it may silently retry a request after a
// connection failure, but only if the request is a read or none of it was sent.
package main
