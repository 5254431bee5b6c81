// Package actor is the API for writing durable objects in Go. A durable object is a small stateful
// server with a name, private storage, WebSockets and an alarm. At most one instance of it is active
// in the cluster, and it handles one event at a time.
//
// # Writing a class
//
// A [Class] has a constructor that receives the object's [State] and returns an [http.Handler]. The
// object may also implement [AlarmHandler], [SocketMessageHandler], [SocketCloseHandler],
// [SocketErrorHandler], [BeforeDeactivateHandler] and [AfterDeactivateHandler]. [ClassOf] builds a class
// with typed methods, which other objects call with [Invoke] and clients with POST and JSON. A
// [DurableCall] runs such a method later, or in another object, whichever nodes fail.
//
// Methods of storage, sockets and stubs take the context of the running handler, which in ServeHTTP
// is r.Context(). That context ends with the activation, not when the client disconnects.
//
// The runtime implements the interfaces State, Storage, Socket and so on, and may add methods to
// them. Package actortest runs a class in a test.
//
// # Guarantees
//
//   - Input gate: between two yield points no other code of the object runs. The yield points are
//     waiting for another object, [State.Outside], [State.Yield], [Storage.Sync], flushing a
//     response, and reading a body that has not arrived yet.
//   - Atomic writes: the writes between two yield points commit together or not at all.
//   - Output gate: responses, frames and calls are held until earlier writes have committed. The
//     object handles further events meanwhile.
//   - An error response keeps the writes. A panic discards the writes since the last yield point and
//     ends the activation. As in net/http, a panic with [http.ErrAbortHandler] fails only the response.
//   - A request whose outcome cannot be determined fails with [ErrOutcomeUnknown], never with a
//     rejection.
package actor
