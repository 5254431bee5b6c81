// Package outbox tracks the frames of one object that its gateways have not acknowledged. It
// performs no I/O, and callers provide the locking.
package outbox
