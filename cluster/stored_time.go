package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"time"
)

// timeFile holds a time in RFC 3339 format.
const timeFile = "clock"

// StoreTime durably records the current time, against which the node's next start can check its clock.
func (n *Node) StoreTime(now time.Time) error {
	if err := n.dir.Replace(timeFile, now.UTC().AppendFormat(nil, time.RFC3339Nano)); err != nil {
		return fmt.Errorf("cluster: write %s: %w", n.dir.Join(timeFile), err)
	}
	return nil
}

// StoredTime returns the argument of the last StoreTime in this data directory, or the zero time.
func (n *Node) StoredTime() (stored time.Time, err error) {
	data, err := n.dir.Read(timeFile)
	if err == nil {
		stored, err = time.Parse(time.RFC3339Nano, string(data))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return stored, fmt.Errorf("cluster: read %s: %w", n.dir.Join(timeFile), err)
	}
	return stored, nil
}
