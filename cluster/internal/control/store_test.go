package control

import (
	"errors"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
)

// dirSyncRecorder records whether a file's directory was synced after the file was created.
type dirSyncRecorder struct {
	vfs.FS

	file   string
	synced bool
}

func (w *dirSyncRecorder) OpenDir(path string) (vfs.File, error) {
	if _, err := w.Stat(w.file); err == nil && path == filepath.Dir(w.file) {
		w.synced = true
	}
	return w.FS.OpenDir(path)
}

func TestControlFileIsDurable(t *testing.T) {
	dir := t.TempDir()
	watch := &dirSyncRecorder{FS: vfs.Default, file: filepath.Join(dir, "raft.db")}
	file, err := openFileStore(watch, dir, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if err := file.Close(); err != nil {
		t.Error(err)
	}
	if !watch.synced {
		t.Error("the directory was not synced after raft.db was made")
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

// After a power loss, both stores have either the new vote or the previous one. If a store paired
// the old candidate with the new term, Raft would vote for that candidate without checking its log.
func TestVoteIsAtomic(t *testing.T) {
	fs := vfs.NewCrashableMem()
	db := openLog(t, fs)
	defer func() { _ = db.Close() }()
	g, err := db.OpenLog(1, 1)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	control, err := openFileStore(vfs.Default, dir, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = control.Close() }()
	afterCrash := func() [2]raft.StableStore {
		t.Helper()
		after := openLog(t, fs.CrashClone(vfs.CrashCloneCfg{}))
		t.Cleanup(func() { _ = after.Close() })
		group, err := after.OpenLog(1, 1)
		if err != nil {
			t.Fatal(err)
		}
		if err := control.Close(); err != nil { // equivalent to a crash, because this store syncs every write
			t.Fatal(err)
		}
		if control, err = openFileStore(vfs.Default, dir, slog.New(slog.DiscardHandler)); err != nil {
			t.Fatal(err)
		}
		return [2]raft.StableStore{group, control}
	}
	check := func(when string, term uint64, candidate string) {
		t.Helper()
		for i, store := range afterCrash() {
			gotTerm, err := store.GetUint64([]byte(raftlib.VoteTerm))
			got, err2 := store.Get([]byte(raftlib.VoteCandidate))
			if err := errors.Join(err, err2); err != nil || gotTerm != term || string(got) != candidate {
				t.Errorf("%s: store %d has a vote of term %d for %s, %v, want term %d for %s", when, i, gotTerm, got, err, term, candidate)
			}
		}
	}
	vote := func(term uint64, candidate string) {
		t.Helper()
		for _, store := range []raft.StableStore{g, control} {
			if err := store.SetUint64([]byte(raftlib.VoteTerm), term); err != nil {
				t.Fatal(err)
			}
			if candidate == "" {
				continue
			}
			if err := store.Set([]byte(raftlib.VoteCandidate), []byte(candidate)); err != nil {
				t.Fatal(err)
			}
		}
	}
	vote(5, "a")
	check("after a vote", 5, "a")
	vote(6, "")
	check("in the middle of the next", 5, "a")
	vote(6, "b")
	check("after the next", 6, "b")
}
