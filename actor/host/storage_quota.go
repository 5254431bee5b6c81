package host

import (
	"context"
	"encoding/binary"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
)

// An object's storage quota is enforced by its owner, before a write enters the write buffer, so
// replicas and data formats know nothing about it. The activation measures the object when it
// starts and then counts its own writes, which are the only ones: operators end the activation
// before they change the object. Objects without a quota do none of this work.

func (act *activation) hasQuota() bool { return act.class.StorageBytes > 0 }

// measure reads the object's usage from the state store.
func (s *activationStartup) measure() error {
	act := s.act
	act.mu.Lock()
	act.gate.watchdog.pause() // the scan of a large object is not the fault of its code
	first := act.writes.StoredPage(1)
	act.mu.Unlock()
	keys, err := act.host.store.KeyBytes(act.target.ID)
	if err != nil {
		return act.fault("could not read an object's state", err.Error(), "")
	}
	header, err := act.host.store.Page(act.target.ID, first)
	if err != nil {
		return act.fault("could not read an object's state", err.Error(), "")
	}
	act.mu.Lock()
	act.writes.Usage = &writebuffer.Usage{Keys: keys, Pages: usedDatabaseBytes(header)}
	act.mu.Unlock()
	return s.resumeClock()
}

// keyGrowth returns how much the object's usage would change if key had the given tagged value. It
// returns 0 for an object without a quota.
func (s *Storage) keyGrowth(ctx context.Context, key string, value []byte) (int64, error) {
	if !s.act.hasQuota() {
		return 0, nil
	}
	old, _, err := s.getTagged(ctx, key)
	return keyBytes(key, value) - keyBytes(key, old), err
}

// keyBytes returns the usage of a key with a tagged value, or 0 if the value is nil. It matches
// store.Store.KeyBytes.
func keyBytes(key string, value []byte) int64 {
	if value == nil {
		return 0
	}
	return int64(len(key) + len(value))
}

// Offsets in the header of a SQLite database.
const (
	pageCountOffset = 28
	freePagesOffset = 36
)

// usedDatabaseBytes returns the size of a database without its free pages, given its first page. A
// database file never shrinks, so counting free pages would make deleting rows useless.
func usedDatabaseBytes(first []byte) int64 {
	if len(first) < freePagesOffset+4 {
		return 0
	}
	pages, free := binary.BigEndian.Uint32(first[pageCountOffset:]), binary.BigEndian.Uint32(first[freePagesOffset:])
	return (int64(pages) - int64(free)) * int64(len(first))
}

// chargeLocked adds a write to the object's usage. It fails if the write increases the usage to more
// than the quota, unless exempt is set. Constructors and migrations are always exempt, because an
// object that cannot start cannot delete anything either.
func (act *activation) chargeLocked(change writebuffer.Usage, exempt bool) error {
	usage := act.writes.Usage
	if usage == nil {
		return nil
	}
	exempt = exempt || change.Total() <= 0 || act.gate.holder.kind == events.Start
	if !exempt && usage.Total()+change.Total() > act.class.StorageBytes {
		act.host.events.QuotaExceeded(act.class.Name)
		return actor.ErrObjectFull
	}
	usage.Keys += change.Keys
	usage.Pages += change.Pages
	return nil
}
