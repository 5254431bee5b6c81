package batchlist

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"github.com/cockroachdb/pebble/v2"
)

// shardBounds returns the key range of a shard.
func shardBounds(shard uint32) (from, to []byte) {
	return binary.BigEndian.AppendUint32(nil, shard), binary.BigEndian.AppendUint32(nil, shard+1)
}

type stateSnapshot struct {
	at    *pebble.Snapshot
	shard uint32
}

// Snapshot implements cluster.StateMachine.
func (s *State) Snapshot(shard uint32) (interface {
	io.WriterTo
	io.Closer
}, error,
) {
	return &stateSnapshot{at: s.db.NewSnapshot(), shard: shard}, nil
}

// WriteTo writes length-prefixed keys and values, followed by a checksum.
func (p *stateSnapshot) WriteTo(w io.Writer) (int64, error) {
	from, to := shardBounds(p.shard)
	iter, err := p.at.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return 0, err
	}
	out := bufio.NewWriter(w)
	total, sum := 0, crc32.NewIEEE()
	for iter.First(); iter.Valid(); iter.Next() {
		record := binary.BigEndian.AppendUint32(nil, uint32(len(iter.Key())))
		record = append(record, iter.Key()...)
		record = binary.BigEndian.AppendUint32(record, uint32(len(iter.Value())))
		record = append(record, iter.Value()...)
		total += len(record)
		sum.Write(record)
		if _, err := out.Write(record); err != nil {
			return 0, errors.Join(err, iter.Close())
		}
	}
	end := binary.BigEndian.AppendUint32(make([]byte, 4), sum.Sum32())
	if _, err := out.Write(end); err != nil {
		return 0, errors.Join(err, iter.Close())
	}
	return int64(total + len(end)), errors.Join(out.Flush(), iter.Close())
}

// Close implements io.Closer.
func (p *stateSnapshot) Close() error { return p.at.Close() }

// Restore implements cluster.StateMachine.
func (s *State) Restore(shard uint32, content io.Reader) error {
	from, to := shardBounds(shard)
	if err := s.db.DeleteRange(from, to, pebble.NoSync); err != nil {
		return err
	}
	data, err := io.ReadAll(content)
	if err != nil {
		return err
	}
	var position []byte
	rest := data
	for {
		if len(rest) < 8 {
			return errors.New("test state: truncated snapshot")
		}
		n := binary.BigEndian.Uint32(rest)
		if n == 0 {
			break
		}
		if len(rest) < int(8+n) {
			return errors.New("test state: truncated snapshot")
		}
		key := rest[4 : 4+n]
		size := binary.BigEndian.Uint32(rest[4+n:])
		value := rest[8+n:]
		if len(value) < int(size) {
			return errors.New("test state: truncated snapshot")
		}
		value, rest = value[:size], value[size:]
		if bytes.Equal(key, stateKey(shard, 'p', 0)) {
			position = value
		} else if err := s.db.Set(key, value, pebble.NoSync); err != nil {
			return err
		}
	}
	if len(rest) != 8 || binary.BigEndian.Uint32(rest[4:]) != crc32.ChecksumIEEE(data[:len(data)-8]) {
		return errors.New("test state: snapshot checksum mismatch")
	}
	if position == nil {
		return errors.New("test state: snapshot has no position")
	}
	durable := pebble.Sync
	if s.RestoreNoSync {
		durable = pebble.NoSync
	}
	if err := s.db.Set(stateKey(shard, 'p', 0), position, durable); err != nil {
		return err
	}
	_, _, err = s.Position(shard)
	return err
}

// Clear implements cluster.StateMachine.
func (s *State) Clear(shard uint32) error {
	from, to := shardBounds(shard)
	s.mu.Lock()
	delete(s.counts, shard)
	s.mu.Unlock()
	return s.db.DeleteRange(from, to, pebble.Sync)
}
