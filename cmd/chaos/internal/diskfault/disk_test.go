package diskfault

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newTestDisk(t *testing.T, mode Mode) (d *Disk, dir string, setMode func(Mode)) {
	t.Helper()
	dir = t.TempDir()
	modeFile := filepath.Join(t.TempDir(), "disk-mode")
	setMode = func(mode Mode) {
		if err := SetMode(modeFile, mode); err != nil {
			t.Fatal(err)
		}
	}
	setMode(mode)
	return New(vfs.Default, modeFile), dir, setMode
}

func write(t *testing.T, f vfs.File, text string) {
	t.Helper()
	if _, err := f.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
}

// Only synced data survives a kill, but the writing process sees all its writes.
func TestUnsyncedWritesAreLost(t *testing.T) {
	d, dir, _ := newTestDisk(t, BufferWrites)
	path := filepath.Join(dir, "log")
	f, err := d.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	check := func(want string) {
		t.Helper()
		if got, err := os.ReadFile(path); err != nil || string(got) != want {
			t.Errorf("after a kill there is %q, %v, want %q", got, err, want)
		}
	}
	write(t, f, "synced ")
	if err := f.SyncData(); err != nil {
		t.Fatal(err)
	}
	write(t, f, "lost")
	check("synced ")
	if err := errors.Join(f.Close(), d.Rename(path, path+"2")); err != nil {
		t.Fatal(err)
	}
	path += "2"
	check("synced ")
	seen, err := d.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer seen.Close()
	if got, err := io.ReadAll(seen); err != nil || string(got) != "synced lost" {
		t.Errorf("the process reads %q, %v, want all that it has written", got, err)
	}
}

func TestFail(t *testing.T) {
	d, dir, setMode := newTestDisk(t, Fail)
	f, err := d.Create(filepath.Join(dir, "log"), vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	write(t, f, "text")
	if err := f.Sync(); !errors.Is(err, errSync) {
		t.Errorf("Sync() = %v, want %v", err, errSync)
	}
	setMode(None)
	if err := f.Sync(); err != nil {
		t.Errorf("Sync() = %v after the fault", err)
	}
}

// A hung disk resumes when its mode changes, and a slow disk delays syncs.
func TestHangAndSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, dir, setMode := newTestDisk(t, Hang)
		started := time.Now()
		go func() {
			time.Sleep(time.Minute)
			setMode(Slow)
		}()
		f, err := d.Create(filepath.Join(dir, "log"), vfs.WriteCategoryUnspecified)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if took := time.Since(started); took < time.Minute {
			t.Errorf("Create() took %v while the disk hung for a minute", took)
		}
		started = time.Now()
		if err := f.Sync(); err != nil || time.Since(started) != slowSync {
			t.Errorf("Sync() = %v after %v, want after %v", err, time.Since(started), slowSync)
		}
	})
}

// After a power loss, Pebble opens and has only its synced writes.
func TestDatabase(t *testing.T) {
	d, dir, _ := newTestDisk(t, BufferWrites)
	quiet := &pebble.Options{FS: d, Logger: pebbleLog{t}}
	db, err := pebble.Open(dir, quiet)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := errors.Join(db.Set([]byte("a"), nil, pebble.Sync), db.Set([]byte("b"), nil, pebble.NoSync)); err != nil {
		t.Fatal(err)
	}
	left := t.TempDir()
	if err := os.CopyFS(filepath.Join(left, "db"), os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	after, err := pebble.Open(filepath.Join(left, "db"), &pebble.Options{Logger: pebbleLog{t}})
	if err != nil {
		t.Fatalf("open after the power loss: %v", err)
	}
	defer after.Close()
	if _, closer, err := after.Get([]byte("a")); err != nil {
		t.Errorf("the synced write is lost: %v", err)
	} else {
		closer.Close()
	}
	if _, closer, err := after.Get([]byte("b")); !errors.Is(err, pebble.ErrNotFound) {
		t.Errorf("the unsynced write survived (%v)", err)
		closer.Close()
	}
}

// pebbleLog reports only fatal errors.
type pebbleLog struct{ t *testing.T }

func (pebbleLog) Infof(string, ...any)  {}
func (pebbleLog) Errorf(string, ...any) {}

func (l pebbleLog) Fatalf(format string, args ...any) { l.t.Errorf(format, args...) }
