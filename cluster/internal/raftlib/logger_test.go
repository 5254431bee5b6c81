package raftlib

import (
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

func TestCompactedLogIsNoError(t *testing.T) {
	var out strings.Builder
	log := NewLogger(slog.New(slog.NewTextHandler(&out, nil)))
	log.Error("failed to get log", "index", 1, "error", raft.ErrLogNotFound)
	log.Error("failed to get log", "index", 2, "error", io.ErrUnexpectedEOF)
	if got := out.String(); strings.Contains(got, "index=1") || !strings.Contains(got, "index=2") {
		t.Errorf("the log is %q, want only the failed read", got)
	}
}
