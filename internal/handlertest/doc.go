// Package handlertest checks the guarantees of docs/reference/guarantees.md against randomly
// generated handlers. It contains only tests.
//
// # Programs
//
// A program is up to five overlapping handlers on one object. Each handler is triggered by a
// request, a request with an idempotency key, a WebSocket message, an alarm or a durable call, and is a
// list of steps: writes, transactions, outputs, calls, waits and failures. Programs are data. One Go class
// and one JavaScript class interpret them. The JavaScript class runs with and without a Worker, and
// its calls go to another object, to KV, D1 or a service, or to a server outside the cluster. Calls
// to a service or server may be WebSocket messages. The Worker may relay the client's socket.
//
// Every execution of a handler has a unique run ID. Each write stores a tag that names its handler,
// run and step. Each output (response, stream chunk, frame or call) carries its own tag and the
// tags of all earlier writes of the activation. The checker therefore needs only what clients
// received and what is stored at the end; it does not look inside the nodes.
//
// The rules are listed in check_test.go. The main ones are that batches are atomic, that no output
// leaves before the writes that precede it are durable, and that no message is repeated or dropped.
//
// # Faults
//
// A batch of programs runs on a three-node cluster in virtual time. One fault hits the node that
// owns all their objects. Each program starts at a random time shortly before the fault.
// The faults are a kill, a partition, a shutdown, a drain, resumed sessions, a deployment and
// operator commands.
//
// A seed determines the programs and faults, but not goroutine scheduling.
//
// # Sensitivity
//
// On commit 1ffee37, which predates invocations, about 30% of the programs fail. The failures
// include repeated messages, messages dropped by a resume, repeated keyed requests behind a Worker,
// batches split by a call, writes lost after a shared promise, partly stored oversized batches, and
// sockets closed by a burst.
//
// # Failures
//
// A failing program is shrunk by removing handlers and steps for as long as it violates the same
// rule. The test prints the shrunk program and the command to rerun it.
//
//	go test ./internal/handlertest   a few hundred programs
//	make handlers                    10,000 programs; override with PROGRAMS and SEED
//	make handlers-workerd            the JavaScript programs without faults, compared with workerd
//
// That comparison covers what overlapping handlers store and send. The results of single calls are compared
// by the programs of `make compare-workerd`, in cmd/javascript/testdata/comparison.
package handlertest
