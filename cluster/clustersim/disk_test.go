package clustersim

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestDiskHang(t *testing.T) {
	for _, end := range []struct {
		name string
		do   func(*Disk)
	}{
		{"resume", (*Disk).Resume},
		{"crash", func(d *Disk) { d.Crash(true, nil) }},
	} {
		t.Run(end.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := NewDisk()
				f, err := d.Create("f", vfs.WriteCategoryUnspecified)
				if err != nil {
					t.Fatal(err)
				}
				d.Hang()
				started := time.Now()
				time.AfterFunc(time.Second, func() { end.do(d) })
				if _, err := f.Write([]byte("x")); err != nil || time.Since(started) != time.Second {
					t.Errorf("Write() = %v after %v, want no error after a second", err, time.Since(started))
				}
			})
		})
	}
}

// HangAfter fires at the chosen sync, and earlier syncs survive a power loss.
func TestDiskHangAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := NewDisk()
		fired := d.HangAfter("here", 1)
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		write := func(name string) {
			f, err := d.Create(name, vfs.WriteCategoryUnspecified)
			must(err)
			must(f.Sync())
			must(f.Close())
			root, err := d.OpenDir("/")
			must(err)
			must(root.Sync())
			must(root.Close())
		}
		must(d.MkdirAll("/here", 0o700))
		write("/before")
		select {
		case <-fired:
			t.Fatal("triggered by a file in another directory")
		default:
		}
		var after *Disk
		go func() {
			<-fired
			after = d.Crash(true, nil)
		}()
		write("/here/x")
		write("/later")
		synctest.Wait()
		names, err := after.List("/")
		if slices.Sort(names); err != nil || !slices.Equal(names, []string{"before", "here"}) {
			t.Errorf("List() = %q, %v, want the entries synced before the hang", names, err)
		}
	})
}
