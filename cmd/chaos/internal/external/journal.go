package external

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
)

// activeFault is a fault that may have been injected and has not been undone.
type activeFault struct {
	Fault       string   `json:"fault"`
	Node        string   `json:"node"` // empty for a cluster-wide fault
	Undo        string   `json:"undo"` // shell command that ends the fault
	Environment []string `json:"environment"`
}

// String implements fmt.Stringer.
func (p *activeFault) String() string { return p.Fault + " of " + cmp.Or(p.Node, "the cluster") }

// undoJournal stores the active faults in a file, so that they can be undone after a crash. A fault
// is added before it is injected.
type undoJournal struct {
	path string

	mu   sync.Mutex // guards the following field and the file
	open []*activeFault
}

func readJournal(path string) (*undoJournal, error) {
	j := &undoJournal{path: path}
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return j, nil
	}
	if err == nil {
		err = json.Unmarshal(content, &j.open)
	}
	if err != nil {
		return nil, fmt.Errorf("read undo journal %s: %w; undo its faults by hand, then delete the file", path, err)
	}
	return j, nil
}

func (j *undoJournal) active() []*activeFault {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.open)
}

// add durably records a fault.
func (j *undoJournal) add(p *activeFault) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.open = append(j.open, p)
	return j.write()
}

func (j *undoJournal) remove(p *activeFault) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.open = slices.DeleteFunc(j.open, func(other *activeFault) bool { return other == p })
	return j.write()
}

// write atomically replaces the file, or removes it if no fault is active.
func (j *undoJournal) write() error {
	if len(j.open) == 0 {
		if err := os.Remove(j.path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	content, err := json.MarshalIndent(j.open, "", " ")
	if err != nil {
		return err
	}
	file, err := os.CreateTemp(filepath.Dir(j.path), filepath.Base(j.path)+"-*")
	if err != nil {
		return fmt.Errorf("write undo journal: %w", err)
	}
	_, err = file.Write(content)
	err = errors.Join(err, file.Sync(), file.Close())
	if err == nil {
		err = os.Rename(file.Name(), j.path)
	}
	if err != nil {
		return fmt.Errorf("write undo journal: %w", errors.Join(err, os.Remove(file.Name())))
	}
	return nil
}
