package store

import (
	"errors"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// ObjectSnapshot is a point-in-time view of an object.
type ObjectSnapshot struct {
	store     *Store
	prefix    uint32
	id        actor.ID
	at        *pebble.Snapshot
	record    objectRecord
	hasRecord bool
	complete  bool // the shard was not being restored
}

// SnapshotObject takes a snapshot of an object. It has no pages if the shard is being restored.
// Store.Close waits until the snapshot is closed.
func (s *Store) SnapshotObject(id actor.ID) (*ObjectSnapshot, error) {
	if err := s.acquire(); err != nil {
		return nil, err
	}
	shard, covered := s.covering(id)
	p := &ObjectSnapshot{store: s, prefix: s.prefixOf(id), id: id, at: s.db.NewSnapshot()}
	if err := p.load(shard, covered); err != nil {
		return nil, errors.Join(s.wrapError("read", err), p.Close())
	}
	return p, nil
}

func (p *ObjectSnapshot) load(shard uint32, covered bool) error {
	_, hasPosition, err := getCopy(p.at, p.store.appendPositionKey(nil, shard))
	if err != nil {
		return err
	}
	p.complete = covered && hasPosition
	p.hasRecord, err = getDecoded(p.at, p.key(kindObject), decodeObject, &p.record)
	return err
}

// getDecoded decodes the value of a key into a variable, and reports whether the key exists.
func getDecoded[T any](from pebble.Reader, key []byte, decode func([]byte) (T, error), into *T) (bool, error) {
	data, ok, err := getCopy(from, key)
	if ok && err == nil {
		*into, err = decode(data)
	}
	return ok, err
}

func (p *ObjectSnapshot) key(kind byte) []byte { return appendObjectKey(nil, p.prefix, kind, p.id) }

// Record returns the object's record, or the zero value if it has none.
func (p *ObjectSnapshot) Record() ObjectRecord { return p.record.ObjectRecord }

// Empty is like [Store.Empty].
func (p *ObjectSnapshot) Empty() (bool, error) { return p.store.empty(p.at, p.id) }

// Page returns a copy of a page in the active bank, or nil if it does not exist.
func (p *ObjectSnapshot) Page(number uint32) ([]byte, error) {
	if !p.complete {
		return nil, nil
	}
	return p.store.readPage(p.at, p.id, p.record.Bank.Page(number))
}

// Keys visits the class's keys that have a prefix and are not less than from, in ascending order, until visit
// returns false. A value starts with its encoding tag, and is valid only until visit returns.
func (p *ObjectSnapshot) Keys(prefix, from string, visit func(key string, value []byte) bool) error {
	return p.allKeys(prefix, from, func(key string, value []byte) bool { return key < record.ChannelKeys && visit(key, value) })
}

// allKeys is like Keys, but includes the keys of channels.
func (p *ObjectSnapshot) allKeys(prefix, from string, visit func(key string, value []byte) bool) error {
	if from > prefix && !strings.HasPrefix(from, prefix) {
		return nil
	}
	span := func(kind byte) pebble.IterOptions {
		object := slices.Clip(p.key(kind))
		return pebble.IterOptions{LowerBound: append(object, max(prefix, from)...), UpperBound: prefixEnd(append(object, prefix...))}
	}
	if p.record.Swapping {
		return p.swappingKeys(span, func(key, value []byte) bool { return visit(string(key), value) })
	}
	return p.store.scanFrom(p.at, span(kindKey), false, func(key, value []byte) (bool, error) {
		return visit(string(key[objectKeyBytes:]), value), nil
	})
}

// ObjectSummary describes the stored state of an object.
type ObjectSummary struct {
	Keys            int
	KeyBytes        int64 // keys, values and channels, as they count against the storage quota
	Sockets         int   // without the upstream sockets of channels
	IdempotencyKeys int
	NamedAlarms     int
	Calls           int           // durable calls that await delivery or their failure method
	Alarm           *record.Alarm // nil if there is none
	Quarantine      record.QuarantineState
	Damaged         bool
}

// Summarize describes the object. It reads all of its keys.
func (p *ObjectSnapshot) Summarize() (ObjectSummary, error) {
	sum := ObjectSummary{Sockets: int(p.record.open)}
	var alarm record.Alarm
	var totals record.IdempotencyTotals
	hasAlarm, alarmErr := getDecoded(p.at, p.key(kindAlarm), decodeAlarm, &alarm)
	_, totalsErr := getDecoded(p.at, p.key(kindIdempotency), decodeTotals, &totals)
	_, quarantineErr := getDecoded(p.at, p.key(kindQuarantine), decodeQuarantine, &sum.Quarantine)
	_, damaged, damageErr := getCopy(p.at, p.key(kindDamage))
	var jobs record.JobTotals
	_, jobsErr := getDecoded(p.at, p.key(kindJobTotals), decodeJobTotals, &jobs)
	upstreams, upstreamsErr := p.Upstreams()
	if err := errors.Join(alarmErr, totalsErr, jobsErr, quarantineErr, damageErr, upstreamsErr); err != nil {
		return sum, p.store.wrapError("read", err)
	}
	for _, n := range upstreams {
		sum.Sockets -= n
	}
	if hasAlarm {
		sum.Alarm = &alarm
	}
	sum.NamedAlarms, sum.Calls = int(jobs.Alarms.Count), int(jobs.Calls.Count)
	sum.IdempotencyKeys, sum.Damaged = int(totals.Keys), damaged
	err := p.allKeys("", "", func(key string, value []byte) bool {
		if key < record.ChannelKeys {
			sum.Keys++
		}
		sum.KeyBytes += int64(len(key) + len(value))
		return true
	})
	return sum, err
}

// Close releases the snapshot. It must be called once.
func (p *ObjectSnapshot) Close() error {
	defer p.store.refs.Done()
	return p.at.Close()
}

// dataKinds lists the kinds of keys that make an object non-empty, the most common first.
const dataKinds = string(kindKey) + string(kindPage) + string(kindAlarm) + string(kindSocket) + string(kindJob)

// dataProbe checks whether objects have data. It keeps an iterator for each kind of key, which
// makes a series of checks cheap.
type dataProbe struct {
	from      pebble.Reader
	iterators [len(dataKinds)]*pebble.Iterator // created on first use
	first     []byte
}

func (p *dataProbe) has(prefix uint32, id actor.ID) (_ bool, err error) {
	for i, kind := range []byte(dataKinds) {
		p.first = appendObjectKey(p.first[:0], prefix, kind, id)
		if kind == kindJob { // of all jobs, only alarms are data
			p.first = append(p.first, byte(record.JobAlarm))
		}
		if p.iterators[i] != nil {
			p.iterators[i].SetBounds(p.first, prefixEnd(p.first))
		} else if p.iterators[i], err = p.from.NewIter(&pebble.IterOptions{LowerBound: p.first, UpperBound: prefixEnd(p.first)}); err != nil {
			return false, err
		}
		if found := p.iterators[i].First(); found || p.iterators[i].Error() != nil {
			return found, p.iterators[i].Error()
		}
	}
	return false, nil
}

func (p *dataProbe) close() (err error) {
	for _, it := range p.iterators {
		if it != nil {
			err = errors.Join(err, it.Close())
		}
	}
	return err
}
