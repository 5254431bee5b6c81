package raftlog

import (
	"fmt"
	"log/slog"
)

// pebbleLogger adapts Pebble's logger to slog. Messages about flushes and compactions are logged at
// debug level.
type pebbleLogger struct {
	log   *slog.Logger
	fatal func(error)
}

// Infof implements pebble.Logger.
func (l pebbleLogger) Infof(format string, args ...any) {
	l.log.Debug("log database", "text", fmt.Sprintf(format, args...))
}

// Errorf implements pebble.Logger.
func (l pebbleLogger) Errorf(format string, args ...any) {
	l.log.Error("log database", "text", fmt.Sprintf(format, args...))
}

// Fatalf implements pebble.Logger. It must not return, or Pebble would ignore the failed write.
func (l pebbleLogger) Fatalf(format string, args ...any) {
	l.fatal(fmt.Errorf("cluster: log database: "+format, args...))
}
