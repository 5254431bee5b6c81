// Package traceexport sets up the OpenTelemetry SDK as the standard OTEL_* environment variables
// describe. It changes none of OpenTelemetry's global state.
//
// Spans are converted by the official OTLP exporter, but sent by a client in this package. The official
// HTTP client imports all of gRPC, which would add megabytes to every binary that is built on package cmd.
package traceexport
