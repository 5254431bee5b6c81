package store

import (
	"bytes"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Channels visits the heads of the object's channels whose names are not less than from, in ascending
// order, until visit returns false.
func (p *ObjectSnapshot) Channels(from string, visit func(name string, head record.ChannelHead) bool) (err error) {
	scanErr := p.allKeys(record.ChannelHeads, record.ChannelHeads+from, func(key string, value []byte) bool {
		var head record.ChannelHead
		head, err = record.DecodeChannelHead(value)
		return err == nil && visit(key[len(record.ChannelHeads):], head)
	})
	return errors.Join(err, scanErr)
}

// Upstreams returns the number of upstream sockets of each channel that has any.
func (p *ObjectSnapshot) Upstreams() (map[string]int, error) {
	counts, prefix := make(map[string]int), p.key(kindSocket)
	span := pebble.IterOptions{LowerBound: prefix, UpperBound: prefixEnd(prefix)}
	err := p.store.scanFrom(p.at, span, false, func(key, value []byte) (bool, error) {
		if len(key) != socketKeyBytes || key[socketKeyBytes-1] != partRecord || !record.IsUpstream(actor.SocketID(key[objectKeyBytes:])) {
			return true, nil
		}
		var s Socket
		err := s.readPart(partRecord, value)
		for _, channel := range s.Tags { // it has one
			counts[channel]++
		}
		return true, err
	})
	return counts, err
}

// withoutEpoch returns a channel's head for a copy that may be older than what subscribers have seen.
// The next owner chooses a new epoch, so that they notice that offsets are used again.
func withoutEpoch(data []byte) ([]byte, error) {
	head, err := record.DecodeChannelHead(data)
	head.Last.Epoch = 0
	return head.Append(nil), err
}

// dropEpochs applies withoutEpoch to all channels of a shard. It skips the other keys of each object.
func (s *Store) dropEpochs(c storedShard, out *pebble.Batch) error {
	keys := appendKindKey(nil, c.prefix, kindKey)
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: keys, UpperBound: prefixEnd(keys)})
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; {
		object := slices.Clone(it.Key()[:objectKeyBytes])
		heads := slices.Concat(object, []byte(record.ChannelHeads))
		for ok = it.SeekGE(heads); ok && err == nil && bytes.HasPrefix(it.Key(), heads) && !s.foreign(c, it.Key()); ok = it.Next() {
			var head []byte
			if head, err = withoutEpoch(it.Value()); err == nil {
				err = out.Set(it.Key(), head, nil)
			}
		}
		ok = ok && it.SeekGE(prefixEnd(object))
	}
	return errors.Join(err, it.Error(), it.Close())
}
