package store

import (
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2"
)

// Snapshot is a point-in-time view of a shard. WriteTo writes a stream for Restore and may be
// called repeatedly. The snapshot pins its data until Close.
type Snapshot = interface {
	io.WriterTo
	io.Closer
}

// Snapshot captures a shard as of the last Apply. It is cheap and does not block later writes.
// Store.Close waits until all snapshots are closed.
func (s *Store) Snapshot(shard uint32) (Snapshot, error) {
	if err := s.acquire(); err != nil {
		return nil, err
	}
	return &snapshot{store: s, shard: shard, at: s.db.NewSnapshot()}, nil
}

type snapshot struct {
	store  *Store
	shard  uint32
	at     *pebble.Snapshot
	closed bool
}

// WriteTo implements io.WriterTo.
func (p *snapshot) WriteTo(out io.Writer) (written int64, err error) {
	depth, index, err := p.position()
	if err == nil {
		var w *streamWriter
		if w, err = newStreamWriter(out, depth); err == nil {
			err = p.write(w, p.store.at(p.shard, depth), index)
		}
		written = w.written
	}
	if err != nil {
		return written, p.store.wrapError(fmt.Sprintf("stream shard %d", p.shard), err)
	}
	return written, nil
}

func (p *snapshot) position() (depth int, index uint64, err error) {
	position, ok, err := getCopy(p.at, p.store.appendPositionKey(nil, p.shard))
	stored, _, depthErr := getCopy(p.at, appendLocalKey(nil, localDepth, p.shard))
	if err := errors.Join(err, depthErr); err != nil {
		return 0, 0, err
	}
	if !ok || len(stored) != 1 {
		return 0, 0, errors.New("no entry was ever applied")
	}
	index, _, err = decodePosition(position)
	return int(stored[0]), index, err
}

func (p *snapshot) write(w *streamWriter, c storedShard, index uint64) error {
	err := p.store.walk(p.at, c, func(it *pebble.Iterator) error {
		value, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		if key := it.Key()[prefixBytes:]; key[0] != kindPosition {
			return w.record(key, value)
		}
		return w.record([]byte{kindPosition}, value)
	})
	if err != nil {
		return err
	}
	return w.end(index)
}

// Close implements io.Closer.
func (p *snapshot) Close() error {
	if p.closed {
		return nil
	}
	p.closed = true
	defer p.store.refs.Done()
	return p.at.Close()
}
