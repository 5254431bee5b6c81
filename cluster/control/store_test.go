package control

import (
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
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
