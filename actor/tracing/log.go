package tracing

import (
	"context"
	"log/slog"
)

// LogKey is the key of the trace ID in log entries.
const LogKey = "trace_id"

// Logger returns a logger that adds the trace ID to each entry whose context has a span. If tracing
// is disabled, it returns log.
func (t *Tracer) Logger(log *slog.Logger) *slog.Logger {
	if t == nil {
		return log
	}
	return slog.New(logHandler{log.Handler()})
}

type logHandler struct{ slog.Handler }

// Handle implements slog.Handler.
func (h logHandler) Handle(ctx context.Context, r slog.Record) error {
	if s := SpanOf(ctx); s != nil {
		r = r.Clone()
		r.AddAttrs(slog.String(LogKey, s.TraceID()))
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return logHandler{h.Handler.WithAttrs(attrs)}
}

// WithGroup implements slog.Handler.
func (h logHandler) WithGroup(name string) slog.Handler { return logHandler{h.Handler.WithGroup(name)} }
