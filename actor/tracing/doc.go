// Package tracing records a node's OpenTelemetry spans. It is not a stable API.
//
// A trace begins at a client request, a socket event or an alarm, where the provider's sampler is
// asked once. Everywhere else, a span is recorded only below a sampled parent. A nil [Tracer] means
// that tracing is disabled, and a nil [Span] that the work belongs to no trace. The methods of both
// accept nil and then allocate nothing.
//
// All span names and attributes are defined in this package. They never include a URL path, a query,
// a header, a body, an object's name or an error message, because any of those may hold a secret.
package tracing
