package actor

import (
	"context"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Tags of stored values: the first byte of each. Others are reserved.
const (
	tagRaw        byte = 0
	tagJSON       byte = 1
	tagStructured byte = 2
)

// Storage is an object's private storage: keys and values, ordered by the bytes
// of the keys, and one alarm. Writes take effect in the object's view at once;
// all writes between two outside waits are committed together or not at all.
// Every method takes the context of the event that holds the gate, and returns
// ErrNotInHandler otherwise. A method that returns an error has written nothing.
type Storage struct {
	act *activation
}

// KV is what Storage and Transaction have in common.
type KV interface { //nolint:interfacebloat // what storage and transaction share, and what the typed helpers need
	// Get returns a copy of the value of a key, and whether there is one.
	Get(ctx context.Context, key string) (value []byte, ok bool, err error)
	// GetMany returns the values of up to MaxKeysPerCall keys; those without one are left out.
	GetMany(ctx context.Context, keys []string) (map[string][]byte, error)
	// Put stores a copy of value.
	Put(ctx context.Context, key string, value []byte) error
	// PutMany stores up to MaxKeysPerCall values, all or none.
	PutMany(ctx context.Context, values map[string][]byte) error
	// Delete removes a key and reports whether it was there.
	Delete(ctx context.Context, key string) (existed bool, err error)
	// DeleteMany removes up to MaxKeysPerCall keys and says how many were there.
	DeleteMany(ctx context.Context, keys []string) (existed int, err error)
	// List returns the entries that the options select.
	List(ctx context.Context, opt ListOptions) ([]Entry, error)

	getTagged(ctx context.Context, key string) ([]byte, bool, error)
	putTagged(ctx context.Context, tag byte, key string, value []byte) error
	listTagged(ctx context.Context, opt ListOptions) ([]Entry, error)
}

// Entry is a key with its value.
type Entry struct {
	Key   string
	Value []byte
}

// ListOptions select entries. Bounds compare bytes; Reverse turns the order and
// leaves the bounds as they are.
type ListOptions struct {
	Start      string // first key that may be given
	StartAfter string // last key that may not be given; not with Start
	Deactivate string // first key after the range; "" = no end
	Prefix     string
	Reverse    bool
	Limit      int // most entries; 0 = no limit
}

// Get implements KV.
func (s *Storage) Get(ctx context.Context, key string) ([]byte, bool, error) {
	value, ok, err := s.getTagged(ctx, key)
	return untag(value), ok, err
}

// GetMany implements KV.
func (s *Storage) GetMany(ctx context.Context, keys []string) (map[string][]byte, error) {
	if len(keys) > MaxKeysPerCall {
		return nil, ErrTooManyKeys
	}
	values := make(map[string][]byte, len(keys))
	for _, key := range keys {
		value, ok, err := s.Get(ctx, key)
		if err != nil {
			return nil, err
		}
		if ok {
			values[key] = value
		}
	}
	return values, nil
}

// Put implements KV.
func (s *Storage) Put(ctx context.Context, key string, value []byte) error {
	return s.putTagged(ctx, tagRaw, key, value)
}

// PutMany implements KV.
func (s *Storage) PutMany(ctx context.Context, values map[string][]byte) error {
	if len(values) > MaxKeysPerCall {
		return ErrTooManyKeys
	}
	for key, value := range values {
		if err := checkWrite(key, value); err != nil {
			return err
		}
	}
	return s.write(ctx, func(w *writebuffer.Writes) error {
		growth := 0
		for key, value := range values {
			growth += w.Growth(key, value) + 1 // the tag
		}
		if !s.act.roomLocked(growth) {
			return ErrBatchTooLarge
		}
		for _, key := range slices.Sorted(maps.Keys(values)) {
			w.Set(key, tagged(tagRaw, values[key]))
		}
		return nil
	})
}

// Delete implements KV.
func (s *Storage) Delete(ctx context.Context, key string) (bool, error) {
	existed, err := s.DeleteMany(ctx, []string{key})
	return existed == 1, err
}

// DeleteMany implements KV.
func (s *Storage) DeleteMany(ctx context.Context, keys []string) (int, error) {
	if len(keys) > MaxKeysPerCall {
		return 0, ErrTooManyKeys
	}
	distinct := slices.Compact(slices.Sorted(slices.Values(keys)))
	var there []string
	for _, key := range distinct {
		_, ok, err := s.getTagged(ctx, key)
		if err != nil {
			return 0, err
		}
		if ok {
			there = append(there, key)
		}
	}
	err := s.write(ctx, func(w *writebuffer.Writes) error {
		growth := 0
		for _, key := range there {
			growth += w.Growth(key, nil)
		}
		if !s.act.roomLocked(growth) {
			return ErrBatchTooLarge
		}
		w.Remove(there)
		return nil
	})
	if err != nil {
		return 0, err
	}
	return len(there), nil
}

// List implements KV. The result is a copy of at most MaxListBytes.
func (s *Storage) List(ctx context.Context, opt ListOptions) ([]Entry, error) {
	entries, err := s.listTagged(ctx, opt)
	for i := range entries {
		entries[i].Value = untag(entries[i].Value)
	}
	return entries, err
}

// DeleteAll removes all keys and the alarm.
func (s *Storage) DeleteAll(ctx context.Context) error {
	act := s.act
	act.mu.Lock()
	defer act.mu.Unlock()
	ev, err := act.enterLocked(ctx)
	if err != nil {
		return err
	}
	if ev.effects.transaction != nil { // a migration is undone as a whole, so it may
		return ErrInTransaction
	}
	act.writes.RemoveAll()
	return nil
}

// Sync returns when all earlier writes of the object have committed. It is a yield point.
func (s *Storage) Sync(ctx context.Context) error {
	return s.act.yieldUntilCommitted(ctx, false, func() error { return nil })
}

// OnSync is Sync with a callback, and is not a yield point. f must not block, and must have no
// effect outside the object: use [Storage.Emit] for that.
func (s *Storage) OnSync(ctx context.Context, f func(err error)) error {
	return s.act.emit(ctx, false, f)
}

// AfterCommit calls f when a response written now would be sent: all earlier writes have committed and
// this node is confirmed as the owner. It counts as an outgoing call, and is not a yield point. f
// must not block. If the writes are lost, f gets the outcome of the invocation.
func (s *Storage) AfterCommit(ctx context.Context, f func(err error)) error {
	return s.act.emit(ctx, true, f)
}

func (s *Storage) getTagged(ctx context.Context, key string) ([]byte, bool, error) {
	if err := checkKey(key); err != nil {
		return nil, false, err
	}
	act := s.act
	act.mu.Lock()
	_, err := act.enterLocked(ctx)
	if err != nil {
		act.mu.Unlock()
		return nil, false, err
	}
	value, known := act.writes.Get(key)
	act.mu.Unlock()
	if known {
		return slices.Clone(value), value != nil, nil
	}
	// No batch under way writes the key, and none can begin while this event holds the gate.
	value, found, err := act.host.store.Get(act.target.ID, key)
	return value, found, act.storageFailed(err)
}

func (s *Storage) putTagged(ctx context.Context, tag byte, key string, value []byte) error {
	if err := checkWrite(key, value); err != nil {
		return err
	}
	stored := tagged(tag, value)
	return s.write(ctx, func(w *writebuffer.Writes) error {
		if !s.act.roomLocked(w.Growth(key, stored)) {
			return ErrBatchTooLarge
		}
		w.Set(key, stored)
		return nil
	})
}

func (s *Storage) write(ctx context.Context, f func(w *writebuffer.Writes) error) error {
	s.act.mu.Lock()
	defer s.act.mu.Unlock()
	if _, err := s.act.enterLocked(ctx); err != nil {
		return err
	}
	return f(&s.act.writes)
}

func checkKey(key string) error {
	if key == "" || len(key) > MaxKeyBytes || !utf8.ValidString(key) {
		return ErrKey
	}
	return nil
}

func checkWrite(key string, value []byte) error {
	if err := checkKey(key); err != nil {
		return err
	}
	if len(value) > MaxValueBytes {
		return ErrValueTooLarge
	}
	return nil
}

func tagged(tag byte, value []byte) []byte {
	stored := make([]byte, 1+len(value))
	stored[0] = tag
	copy(stored[1:], value)
	return stored
}

func untag(stored []byte) []byte {
	if len(stored) == 0 {
		return nil
	}
	return stored[1:]
}

// bounds turns the options into the range of keys that they select.
func (o ListOptions) bounds() (store.Range, error) {
	if o.Start != "" && o.StartAfter != "" || o.Limit < 0 {
		return store.Range{}, ErrListOptions
	}
	r := store.Range{From: o.Start, To: o.Deactivate, HasTo: o.Deactivate != "", Reverse: o.Reverse}
	if o.StartAfter != "" {
		r.From = o.StartAfter + "\x00"
	}
	r.From = max(r.From, o.Prefix)
	if end, ok := prefixEnd(o.Prefix); ok && (!r.HasTo || end < r.To) {
		r.To, r.HasTo = end, true
	}
	return r, nil
}

// prefixEnd returns the first key after all those with the prefix.
func prefixEnd(prefix string) (end string, ok bool) {
	for last := len(prefix) - 1; last >= 0; last-- {
		if next := prefix[last] + 1; next != 0 {
			return prefix[:last] + string([]byte{next}), true
		}
	}
	return "", false
}
