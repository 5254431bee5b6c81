package spool

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
)

// bytesLeft is a DiskSpace with a fixed number of free bytes.
type bytesLeft int64

func (b *bytesLeft) Take(n int64) bool {
	*b -= bytesLeft(n)
	return *b >= 0
}

// noFiles fails if anything is left in the directory.
func noFiles(t *testing.T, fs vfs.FS) {
	t.Helper()
	if names, err := fs.List("/"); err != nil || len(names) > 0 {
		t.Errorf("files %q, %v are left", names, err)
	}
}

// Neither outgoing nor incoming snapshots may use the disk reserve.
func TestSnapshotRespectsDiskReserve(t *testing.T) {
	fs, free := vfs.NewMem(), bytesLeft(900)
	d := New(fs, "/", &free)
	if _, _, err := d.Stage(1, strings.NewReader(strings.Repeat("x", 901))); !errors.Is(err, ErrNoSpace) {
		t.Errorf("Stage beyond the free space = %v, want ErrNoSpace", err)
	}
	noFiles(t, fs)
	free = 900
	f, err := d.Create(1)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write(make([]byte, 451)); !errors.Is(err, ErrNoSpace) {
		t.Errorf("Write beyond half the free space = %v, want ErrNoSpace", err)
	}
	free = 900
	if n, err := f.Write(make([]byte, 450)); n != 450 || err != nil {
		t.Errorf("Write within the free space = %d, %v", n, err)
	}
	if err := f.Discard(); err != nil {
		t.Error(err)
	}
	noFiles(t, fs)
}

// Closing the reader deletes an outgoing file. An incoming file stays until Sweep is called.
func TestFiles(t *testing.T) {
	fs := vfs.NewMem()
	d := New(fs, "/", nil)
	in, size, err := d.Stage(1, strings.NewReader("sent"))
	if err != nil || size != 4 {
		t.Fatalf("Fill = %d, %v", size, err)
	}
	if got, err := io.ReadAll(in); err != nil || string(got) != "sent" {
		t.Errorf("content = %q, %v", got, err)
	}
	if err := in.Close(); err != nil {
		t.Error(err)
	}
	noFiles(t, fs)
	f, err := d.Create(1)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write([]byte("received")); err != nil {
		t.Fatal(err)
	}
	if err := f.Commit(); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Open(f.Name(), 3); !errors.Is(err, codec.ErrCorrupt) {
		t.Errorf("Open of a file with another size = %v, want ErrCorrupt", err)
	}
	if in, err := d.Open(f.Name(), 8); err != nil {
		t.Errorf("Open = %v", err)
	} else if err := in.Close(); err != nil {
		t.Error(err)
	}
	if err := errors.Join(d.Sweep(11), d.Sweep(1)); err != nil { // the file name prefixes "1-" and "11-" are distinct
		t.Error(err)
	}
	noFiles(t, fs)
}
