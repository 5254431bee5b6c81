// Package admission sheds load by queueing delay. It is not a stable API.
//
// Without admission control, excess requests queue in the Go scheduler. That queue is unlimited, and
// heartbeats, Raft messages and health probes wait in it too. A [Controller] moves the queue to the
// entrance of the node, where it can be limited, and where only client requests wait.
//
// # Concurrency limit
//
// A request needs a slot to run. While many slots are in use, the controller measures how long a
// runnable goroutine waits for a processor. That scheduling delay determines the number of slots:
//
//   - If the delay is high, the number falls, which protects Raft.
//   - If the processors have time to spare and requests are waiting, it rises. Requests that are slow
//     but use no processor time, such as long polls, therefore do not cause shedding.
//   - In between, it approaches the number of requests that the node finishes in 200 ms.
//
// Normally there are at least 64 slots per processor. If the processors are busy and a request costs
// more than 0.5 ms of their time, the number falls in proportion, down to 16 per processor.
//
// A request loses its slot after half a second to a second, and continues without one. Until then, a client
// that withholds its request bodies could occupy every slot at no cost. Each client IP address may
// therefore always hold an equal share of the limit, even if other addresses hold more than theirs.
//
// # Shedding
//
// A request that finds no free slot waits in a [Queue], which serves client IP addresses in turn. A
// burst is absorbed. A queue that would take longer than [MaxDelay] to drain is overloaded. It then
// holds only as many requests as it can drain within [TargetDelay], and rejects the rest on arrival,
// except from addresses that have less than their share of the queue. Estimating the delay from the
// drain rate follows PIE (RFC 8033).
//
// A rejected request has had no effect. WebSocket handshakes use [Queue.AcquirePatiently].
//
// # Pacing of rejections
//
// A rejection is not free. If clients send three times as many cheap requests as a node can run,
// answering the excess promptly takes all of its processor time. Once rejections take about a tenth of
// that time, [Queue.PaceRejection] therefore delays the response, which keeps the connection from
// sending more. If a request costs 2 ms or more, three times the capacity is rejected without delay.
package admission
