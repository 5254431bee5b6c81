package diskfault

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"time"
)

// Mode is the fault injected into a disk.
type Mode string

// Modes.
const (
	None Mode = ""
	// Slow delays every sync.
	Slow Mode = "slow"
	// Hang blocks all changes. Reads continue, as if from the page cache.
	Hang Mode = "hang"
	// Fail makes every sync fail.
	Fail Mode = "fail"
	// BufferWrites keeps unsynced data in process memory, so that killing the process acts like a
	// power loss.
	BufferWrites Mode = "forget"
)

const (
	slowSync         = 100 * time.Millisecond
	hangPollInterval = 5 * time.Millisecond
)

var errSync = errors.New("injected input/output error")

// SetMode sets the mode of the disks that use the file at path.
func SetMode(path string, t Mode) error {
	if t == None {
		if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	// Replace the file atomically.
	if err := os.WriteFile(path+".new", []byte(t), 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// readMode reads the mode file. Usually it does not exist, which takes about a microsecond to
// detect.
func readMode(path string) Mode {
	text, err := os.ReadFile(path)
	if err != nil {
		return None
	}
	return Mode(strings.TrimSpace(string(text)))
}
