// Package admission sheds load by queueing delay. It is not a stable API.
//
// Without admission control, excess requests queue in the Go scheduler. That queue is unlimited, and
// heartbeats, Raft messages and health probes wait in it too. A [Controller] moves the queue to the
// entrance of the node, where it can be limited, and where only client requests wait.
//
// # Concurrency limit
//
// A request needs a slot to run. While many slots are in use, the controller measures how long a
// runnable goroutine waits for a processor. It lowers the number of slots if that scheduling delay
// is above its target, and raises it if the delay is lower and requests are waiting. Requests that
// are slow but use no CPU, such as long polls, therefore do not cause shedding. A request also loses
// its slot after one to two seconds, and continues without one.
//
// # Shedding
//
// A request that finds no free slot waits in a [Queue], which serves client IP addresses in turn. A
// burst is absorbed. Once a request has waited for [TargetDelay], the queue is overloaded. It then
// accepts only as many requests as it has recently admitted within TargetDelay, and rejects the rest
// on arrival, except from addresses that have less than their share of the queue. No request waits
// longer than [MaxDelay]. Sizing a queue by its drain rate follows PIE (RFC 8033).
//
// A rejected request has had no effect.
package admission
