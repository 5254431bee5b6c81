package group

import (
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/goleak"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// seedCount returns all, or a sixth of it in short mode.
func seedCount(all uint64) uint64 {
	if testing.Short() {
		return (all + 5) / 6
	}
	return all
}

func needsFaults(t *testing.T) {
	t.Helper()
	if !fault.Enabled {
		t.Skip("injected bugs need -tags=faults")
	}
}

// openLog opens the log database of a node.
func openLog(t *testing.T, fs vfs.FS) *raftlog.DB {
	t.Helper()
	if err := fs.MkdirAll("log", 0o700); err != nil {
		t.Fatal(err)
	}
	db, err := raftlog.Open(raftlog.Config{
		FS: fs, Path: "log", Directory: replica.DirectoryID{1}, Create: true, Log: slog.New(slog.DiscardHandler),
		Fatal: func(err error) { panic(err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	return db
}
