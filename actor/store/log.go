package store

import (
	"fmt"
	"log/slog"

	"github.com/cockroachdb/pebble/v2"
)

// pebbleLogger adapts slog for Pebble. A failed write or sync is fatal, because the contents of the
// disk are then unknown.
type pebbleLogger struct {
	log   *slog.Logger
	fatal func(msg string)
}

func (l pebbleLogger) Infof(format string, args ...any) {
	l.log.Debug("state store event", "event", fmt.Sprintf(format, args...))
}

func (l pebbleLogger) Errorf(format string, args ...any) {
	l.log.Error("state store error", "error", fmt.Sprintf(format, args...))
}

// Fatalf must not return, or Pebble would continue as if the write had succeeded.
func (l pebbleLogger) Fatalf(format string, args ...any) {
	msg := fmt.Sprintf("actor: state store: "+format, args...)
	l.fatal(msg)
	panic(msg)
}

// corrupted logs corruption, which no caller sees if a compaction finds it. Pebble's default would
// exit the process, even where Open or a read can return an error.
func (l pebbleLogger) corrupted(info pebble.DataCorruptionInfo) {
	l.log.Error("state store is corrupt", "path", info.Path, "error", info.Details)
}
