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
func (p *snapshot) WriteTo(out io.Writer) (int64, error) {
	w, err := newStreamWriter(out)
	if err == nil {
		err = p.write(w)
	}
	if err != nil {
		return w.written, p.store.wrapError(fmt.Sprintf("stream shard %d", p.shard), err)
	}
	return w.written, nil
}

func (p *snapshot) write(w *streamWriter) error {
	span := shardSpan(p.shard)
	position, ok, err := getCopy(p.at, appendKindKey(nil, p.shard, kindPosition))
	if err != nil {
		return err
	}
	if !ok {
		return errors.New("no entry was ever applied")
	}
	index, _, err := decodePosition(position)
	if err != nil {
		return err
	}
	it, err := p.at.NewIter(&span)
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		var value []byte
		if value, err = it.ValueAndErr(); err == nil {
			err = w.record(it.Key()[shardKeyBytes:], value)
		}
	}
	if err := errors.Join(err, it.Error(), it.Close()); err != nil {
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

const shardKeyBytes = kindKeyBytes - 1

func shardSpan(shard uint32) pebble.IterOptions {
	return pebble.IterOptions{
		LowerBound: appendKindKey(nil, shard, 0)[:shardKeyBytes],
		UpperBound: appendKindKey(nil, shard+1, 0)[:shardKeyBytes],
	}
}
