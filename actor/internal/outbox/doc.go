// Package outbox keeps the frames of one object that its gateways have not acknowledged, and
// says what the state has to know of them. It is bookkeeping: it sends and stores nothing, and
// the caller's lock guards it.
package outbox
