package store

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// changeQuarantine stores p, or deletes the stored state if p is zero.
func (a *applier) changeQuarantine(id actor.ID, p *record.QuarantineState) error {
	switch {
	case p == nil:
		return nil
	case *p == record.QuarantineState{}:
		return a.out.Delete(a.objectKey(kindQuarantine, id), nil)
	}
	a.value = record.AppendQuarantine(append(a.value[:0], recordVersion), p)
	return a.out.Set(a.objectKey(kindQuarantine, id), a.value, nil)
}

// QuarantineState returns the object's quarantine state, or the zero value.
func (s *Store) QuarantineState(id actor.ID) (record.QuarantineState, error) {
	data, ok, err := s.get(appendObjectKey(nil, s.prefixOf(id), kindQuarantine, id))
	if !ok || err != nil {
		return record.QuarantineState{}, err
	}
	return decodeQuarantine(data)
}

// QuarantineStates visits the shard's stored quarantine states until visit returns false.
func (s *Store) QuarantineStates(shard uint32, visit func(actor.ID, record.QuarantineState) bool) error {
	return s.scanShard(shard, []byte{kindQuarantine}, nil, func(key, value []byte) (bool, error) {
		if len(key) != objectKeyBytes {
			return false, fmt.Errorf("%w: quarantine key %x", record.ErrCorrupt, key)
		}
		p, err := decodeQuarantine(value)
		if err != nil {
			return false, err
		}
		return visit(actor.ID(key[kindKeyBytes:]), p), nil
	})
}
