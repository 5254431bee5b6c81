package actor

import (
	"context"
	"encoding/json"
	"fmt"
	"time"
)

// KV holds the key-value operations of [Storage] and [Transaction]. Keys are ordered by their bytes.
// A method that returns an error has written nothing.
type KV interface {
	// Get returns a copy of a key's value, and whether the key exists.
	Get(ctx context.Context, key string) (value []byte, ok bool, err error)
	// GetMany returns the values of up to MaxKeysPerCall keys, omitting missing ones.
	GetMany(ctx context.Context, keys []string) (map[string][]byte, error)
	// Put stores a copy of value.
	Put(ctx context.Context, key string, value []byte) error
	// PutMany stores up to MaxKeysPerCall values.
	PutMany(ctx context.Context, values map[string][]byte) error
	// Delete removes a key and reports whether it existed.
	Delete(ctx context.Context, key string) (existed bool, err error)
	// DeleteMany removes up to MaxKeysPerCall keys and returns how many existed.
	DeleteMany(ctx context.Context, keys []string) (existed int, err error)
	// List returns copies of the entries that the options select, up to MaxListBytes.
	List(ctx context.Context, opt ListOptions) ([]Entry, error)

	// GetEncoded is like Get, but returns ErrEncoding unless the value has the given encoding.
	GetEncoded(ctx context.Context, encoding Encoding, key string) (value []byte, ok bool, err error)
	// PutEncoded is like Put, but also records the encoding that the caller used for the value.
	PutEncoded(ctx context.Context, encoding Encoding, key string, value []byte) error
	// ListEncoded is like List, but returns ErrEncoding unless every value has the given encoding.
	ListEncoded(ctx context.Context, encoding Encoding, opt ListOptions) ([]Entry, error)
}

// Encoding is stored with each value, so that tools can display it.
type Encoding byte

// The encodings. Their numbers are part of the data format; others are reserved.
const (
	EncodingRaw        Encoding = 0 // written by KV.Put
	EncodingJSON       Encoding = 1 // written by the function Put
	EncodingStructured Encoding = 2 // the structured clone format of JavaScript classes
)

// Storage is an object's private, replicated storage: keys and alarms. The object sees its writes
// immediately. All writes between two yield points commit together or not at all. Methods return
// [ErrNotInHandler] unless ctx belongs to the running handler.
type Storage interface {
	KV

	// DeleteAll removes all keys, the SQL database and all alarms. Durable calls are still delivered. It
	// fails in a transaction.
	DeleteAll(ctx context.Context) error

	// Alarm returns when the alarm fires next. While the alarm handler runs, the alarm counts as unset
	// unless it has been set again.
	Alarm(ctx context.Context) (at time.Time, ok bool, err error)
	// SetAlarm replaces the alarm. The alarm never fires before the given time, as measured by the
	// owner's clock. If the alarm handler sets a new alarm and then fails, the old one is not retried.
	SetAlarm(ctx context.Context, at time.Time) error
	// DeleteAlarm removes the alarm. A running handler continues, but is not retried.
	DeleteAlarm(ctx context.Context) error

	// Schedule sets a named alarm, which is a durable call to the object itself that never runs before the
	// given time. It replaces the alarm with that name; if that alarm is running, it is not retried. A name has
	// the limits of a key. An object's alarms start in the order of their times, and have no identity.
	Schedule(ctx context.Context, name string, at time.Time, call DurableCall) error
	// Unschedule removes a named alarm and reports whether it existed. A running method continues.
	Unschedule(ctx context.Context, name string) (existed bool, err error)
	// Schedules returns the named alarms whose names the options select, except for those that are running.
	Schedules(ctx context.Context, opt ListOptions) ([]NamedAlarm, error)

	// Transaction runs f in a transaction, which is rolled back if f fails or panics.
	Transaction(ctx context.Context, f func(ctx context.Context, tx Transaction) error) error
	// Begin starts a transaction that covers keys, SQL, alarms and durable calls, but not sockets. Until it
	// ends, yield points and other calls return ErrInTransaction. A handler that returns with an open transaction
	// fails as if it had panicked. Transactions may be nested.
	Begin(ctx context.Context) (Transaction, error)

	// Sync is a yield point that returns when all earlier writes have committed.
	Sync(ctx context.Context) error
	// AfterCommit calls f once all earlier writes have committed and this node is confirmed as the
	// owner. If the writes are lost, f gets an error. f must not block. AfterCommit is not a yield
	// point, but it counts as a side effect of the handler, like a call to another object.
	AfterCommit(ctx context.Context, f func(err error)) error
}

// Transaction is an open transaction. Writes through the object's Storage also belong to it. After it
// has ended, its key and alarm operations return [ErrRolledBack].
type Transaction interface {
	Storage

	// Commit keeps the writes, which become durable with the handler's other writes. It returns
	// ErrInTransaction while a nested transaction is open. If a deferred SQL constraint is violated,
	// it rolls back and returns that error.
	Commit() error
	// Rollback undoes the writes, including those of nested transactions. After Commit it does nothing.
	Rollback()
}

// Entry is a key with its value.
type Entry struct {
	Key   string
	Value []byte
}

// ListOptions select a range of keys. Reverse changes the order, not the range.
type ListOptions struct {
	Start      string // inclusive lower bound
	StartAfter string // exclusive lower bound; cannot be combined with Start
	End        string // exclusive upper bound; empty means none
	Prefix     string
	Reverse    bool
	Limit      int // maximum number of entries; 0 means no limit
}

// Get reads a value that [Put] has stored. ok is false if the key does not exist.
func Get[T any](ctx context.Context, kv KV, key string) (value T, ok bool, err error) {
	data, ok, err := kv.GetEncoded(ctx, EncodingJSON, key)
	if err != nil || !ok {
		return value, false, err
	}
	err = decodeValue(key, data, &value)
	return value, err == nil, err
}

// Put stores a value as JSON.
func Put[T any](ctx context.Context, kv KV, key string, value T) error {
	data, err := encodeJSON(value)
	if err != nil {
		return fmt.Errorf("actor: encode value of key %q: %w", key, err)
	}
	return kv.PutEncoded(ctx, EncodingJSON, key, data)
}

// TypedEntry is a key with its decoded value.
type TypedEntry[T any] struct {
	Key   string
	Value T
}

// List reads values that [Put] has stored.
func List[T any](ctx context.Context, kv KV, opt ListOptions) ([]TypedEntry[T], error) {
	entries, err := kv.ListEncoded(ctx, EncodingJSON, opt)
	if err != nil {
		return nil, err
	}
	typed := make([]TypedEntry[T], len(entries))
	for i, e := range entries {
		typed[i].Key = e.Key
		if err := decodeValue(e.Key, e.Value, &typed[i].Value); err != nil {
			return nil, err
		}
	}
	return typed, nil
}

func decodeValue(key string, data []byte, value any) error {
	if err := json.Unmarshal(data, value); err != nil {
		return fmt.Errorf("actor: decode value of key %q: %w", key, err)
	}
	return nil
}
