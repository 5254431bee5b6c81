package raftlib

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// NewLogger returns a Raft logger that writes to log. Info and warning messages become debug
// messages, because elections in dozens of groups would flood the log.
func NewLogger(log *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off}) // only the sink writes
	l.RegisterSink(&slogSink{log: log})
	return l
}

// slogSink forwards hclog messages to slog.
type slogSink struct{ log *slog.Logger }

// Accept implements hclog.SinkAdapter. Keys become snake case.
func (r *slogSink) Accept(_ string, level hclog.Level, text string, args ...any) {
	to := slog.LevelDebug
	if level >= hclog.Error && !isPeerError(text) && !isRoutine(text, args) {
		to = slog.LevelError
	}
	if !r.log.Enabled(context.Background(), to) {
		return
	}
	attrs := make([]slog.Attr, 0, len(args)/2+1)
	attrs = append(attrs, slog.String("text", text))
	for i := 0; i+1 < len(args); i += 2 {
		if key, ok := args[i].(string); ok {
			attrs = append(attrs, slog.Any(strings.ReplaceAll(key, "-", "_"), args[i+1]))
		}
	}
	r.log.LogAttrs(context.Background(), to, "raft", attrs...)
}

// isPeerError reports whether the message is one that Raft logs on every retry, in every group,
// while a peer is down. Such messages are redundant, because gossip logs the outage once.
func isPeerError(text string) bool {
	switch text {
	case "failed to heartbeat to", "failed to appendEntries to", "failed to pipeline appendEntries",
		"failed to start pipeline replication to", "failed to make requestVote RPC", "failed to send snapshot to",
		"failed to install snapshot", "peer has newer term, stopping replication":
		return true
	default:
		return false
	}
}

// isRoutine reports whether the message only says that a follower needs a snapshot, as every new replica
// does, or that a snapshot was interrupted, as happens when its sender stops leading.
func isRoutine(text string, args []any) bool {
	return slices.ContainsFunc(args, func(arg any) bool {
		err, _ := arg.(error)
		return text == "failed to get log" && errors.Is(err, raft.ErrLogNotFound) ||
			text == "failed to copy snapshot" && errors.Is(err, io.ErrUnexpectedEOF)
	})
}
