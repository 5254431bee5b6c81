package builtin

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// KVClassName is the class of KV namespaces. An object's name is the namespace's ID.
const KVClassName = "js/kv-namespace"

// Limits of a KV namespace. They are Cloudflare's, except that values are limited by
// actor.MaxValueBytes.
const (
	maxKeyBytes      = 512
	maxMetadataBytes = 1024
	maxListedKeys    = 1000
	maxKeysPerGet    = 100
	minTTLSeconds    = 60
)

// Prefixes of storage keys. A value is stored apart from its entry, so that a listing reads no
// values.
const (
	entryPrefix  = "entry/"  // + key: a kvEntry
	valuePrefix  = "value/"  // + key: the bytes
	expiryPrefix = "expiry/" // + expiration + "/" + key: empty
)

// expiredPerAlarm limits how long the deletion of expired keys delays requests.
const expiredPerAlarm = 256

// KVClass returns the class of KV namespaces.
func KVClass() actor.Class {
	return actor.Class{New: func(_ context.Context, state actor.State) (http.Handler, error) {
		n := &kvNamespace{storage: state.Storage()}
		n.operations = map[string]operation{"/get": n.get, "/put": n.put, "/delete": n.delete, "/list": n.list}
		return n, nil
	}}
}

type kvNamespace struct {
	storage    actor.Storage
	operations map[string]operation
}

// kvEntry describes a stored key.
type kvEntry struct {
	Expiration int64  `json:"expiration,omitempty"` // Unix seconds; 0 if the key does not expire
	Metadata   string `json:"metadata,omitempty"`   // JSON text
}

func (e kvEntry) expired() bool { return e.Expiration != 0 && e.Expiration <= time.Now().Unix() }

// expiryKey returns a storage key that sorts by expiration.
func expiryKey(expiration int64, key string) string {
	return fmt.Sprintf("%s%012d/%s", expiryPrefix, expiration, key)
}

// ServeHTTP implements http.Handler.
func (n *kvNamespace) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	serve(w, r, n.storage, n.operations)
}

func checkKey(key string) error {
	if len(key) > maxKeyBytes {
		return failure(http.StatusRequestURITooLong, "UTF-8 encoded length of %d exceeds key length limit of %d.", len(key), maxKeyBytes)
	}
	return nil
}

// get responds with one item for each key, null if it is missing. The values follow one another in
// the response's data.
func (n *kvNamespace) get(ctx context.Context, x *exchange) error {
	var request struct{ Keys []string }
	if err := x.decode(&request); err != nil {
		return err
	}
	switch {
	case len(request.Keys) == 0:
		return failure(http.StatusBadRequest, "You must request a minimum of 1 key")
	case len(request.Keys) > maxKeysPerGet:
		return failure(http.StatusBadRequest, "You can request a maximum of %d keys", maxKeysPerGet)
	}
	type item struct {
		kvEntry

		Bytes int `json:"bytes"`
	}
	items := make([]*item, len(request.Keys))
	var data []byte
	for i, key := range request.Keys {
		if err := checkKey(key); err != nil {
			return err
		}
		entry, ok, err := actor.Get[kvEntry](ctx, n.storage, entryPrefix+key)
		if err != nil {
			return err
		}
		if !ok || entry.expired() {
			continue
		}
		value, _, err := n.storage.Get(ctx, valuePrefix+key)
		if err != nil {
			return err
		}
		if data = append(data, value...); len(data) > MaxMessageBytes {
			return errResultTooLarge()
		}
		items[i] = &item{entry, len(value)}
	}
	return x.respond(map[string]any{"items": items}, data)
}

type putRequest struct {
	Key        string
	Metadata   string
	Expiration *int64 // Unix seconds
	TTL        *int64 // seconds; overrides Expiration
}

// expiration returns when the key expires, or 0.
func (r *putRequest) expiration(now int64) (int64, error) {
	invalid := func(name string, value int64, advice string) (int64, error) {
		return 0, failure(http.StatusBadRequest, "Invalid %s of %d. %s", name, value, advice)
	}
	switch ttl, at := r.TTL, r.Expiration; {
	case ttl != nil && (*ttl <= 0 || *ttl > math.MaxInt32):
		return invalid("expiration_ttl", *ttl, "Please specify integer greater than 0.")
	case ttl != nil && *ttl < minTTLSeconds:
		return invalid("expiration_ttl", *ttl, "Expiration TTL must be at least 60.")
	case ttl != nil:
		return now + *ttl, nil
	case at == nil:
		return 0, nil
	case *at <= now || *at > math.MaxInt32:
		return invalid("expiration", *at, "Please specify integer greater than the current number of seconds since the UNIX epoch.")
	case *at < now+minTTLSeconds:
		return invalid("expiration", *at, "Expiration times must be at least 60 seconds in the future.")
	default:
		return *at, nil
	}
}

func (n *kvNamespace) put(ctx context.Context, x *exchange) error {
	var request putRequest
	if err := x.decode(&request); err != nil {
		return err
	}
	key, value := request.Key, x.request.Data
	expiration, err := request.expiration(time.Now().Unix())
	switch {
	case err != nil:
		return err
	case len(request.Metadata) > maxMetadataBytes:
		return failure(http.StatusRequestEntityTooLarge, "Metadata length of %d exceeds limit of %d.", len(request.Metadata), maxMetadataBytes)
	case request.Metadata != "" && !json.Valid([]byte(request.Metadata)):
		return failure(http.StatusBadRequest, "The metadata is not JSON.")
	case len(value) > actor.MaxValueBytes:
		return failure(http.StatusRequestEntityTooLarge, "Value length of %d exceeds limit of %d.", len(value), actor.MaxValueBytes)
	}
	if err := n.remove(ctx, key); err != nil {
		return err
	}
	if err := actor.Put(ctx, n.storage, entryPrefix+key, kvEntry{expiration, request.Metadata}); err != nil {
		return err
	}
	if err := n.storage.Put(ctx, valuePrefix+key, value); err != nil {
		return err
	}
	if expiration != 0 {
		if err := n.expireAt(ctx, key, expiration); err != nil {
			return err
		}
	}
	return x.respond(struct{}{}, nil)
}

// expireAt schedules the deletion of a key.
func (n *kvNamespace) expireAt(ctx context.Context, key string, expiration int64) error {
	if err := n.storage.Put(ctx, expiryKey(expiration, key), []byte{}); err != nil {
		return err
	}
	due := time.Unix(expiration, 0)
	alarm, set, err := n.storage.Alarm(ctx)
	if err != nil || set && !alarm.After(due) {
		return err
	}
	return n.storage.SetAlarm(ctx, due)
}

func (n *kvNamespace) delete(ctx context.Context, x *exchange) error {
	var request struct{ Key string }
	if err := x.decode(&request); err != nil {
		return err
	}
	if err := n.remove(ctx, request.Key); err != nil {
		return err
	}
	return x.respond(struct{}{}, nil)
}

// remove deletes everything that is stored for a key.
func (n *kvNamespace) remove(ctx context.Context, key string) error {
	if err := checkKey(key); err != nil {
		return err
	}
	entry, ok, err := actor.Get[kvEntry](ctx, n.storage, entryPrefix+key)
	if !ok || err != nil {
		return err
	}
	stored := []string{entryPrefix + key, valuePrefix + key}
	if entry.Expiration != 0 {
		stored = append(stored, expiryKey(entry.Expiration, key))
	}
	_, err = n.storage.DeleteMany(ctx, stored)
	return err
}

// list responds with a page of keys in the order of their bytes. The page omits expired keys that
// the alarm has not deleted yet, so it can be short although it has a cursor.
func (n *kvNamespace) list(ctx context.Context, x *exchange) error {
	var request struct {
		Prefix, Cursor string
		Limit          int
	}
	if err := x.decode(&request); err != nil {
		return err
	}
	if err := checkKey(request.Prefix); err != nil {
		return err
	}
	limit := request.Limit
	if limit > maxListedKeys {
		return failure(http.StatusBadRequest, "Invalid key_count_limit of %d. Please specify an integer less than %d.", limit, maxListedKeys)
	}
	if limit <= 0 {
		limit = maxListedKeys
	}
	options := actor.ListOptions{Prefix: entryPrefix + request.Prefix, Limit: limit + 1}
	if request.Cursor != "" {
		last, err := base64.StdEncoding.DecodeString(request.Cursor)
		if err != nil {
			return failure(http.StatusBadRequest, "Invalid cursor. Pass the cursor of an earlier list().")
		}
		options.StartAfter = entryPrefix + string(last)
	}
	entries, err := actor.List[kvEntry](ctx, n.storage, options)
	if err != nil {
		return err
	}
	cursor := ""
	if len(entries) > limit {
		entries = entries[:limit]
		cursor = base64.StdEncoding.EncodeToString([]byte(entries[limit-1].Key[len(entryPrefix):]))
	}
	type item struct {
		kvEntry

		Name string `json:"name"`
	}
	items := make([]item, 0, len(entries))
	for _, e := range entries {
		if !e.Value.expired() {
			items = append(items, item{e.Value, e.Key[len(entryPrefix):]})
		}
	}
	return x.respond(map[string]any{"items": items, "cursor": cursor}, nil)
}

// Alarm implements actor.AlarmHandler. It deletes expired keys, which reads already ignore.
func (n *kvNamespace) Alarm(ctx context.Context, _ actor.AlarmInfo) error {
	next, err := n.storage.List(ctx, actor.ListOptions{Prefix: expiryPrefix, Limit: expiredPerAlarm + 1})
	if err != nil {
		return err
	}
	for i, e := range next {
		digits, key, _ := strings.Cut(e.Key[len(expiryPrefix):], "/")
		expiration, err := strconv.ParseInt(digits, 10, 64)
		if err != nil {
			return fmt.Errorf("builtin: read the expiry of %q: %w", key, err)
		}
		if i == expiredPerAlarm || !(kvEntry{Expiration: expiration}).expired() {
			return n.storage.SetAlarm(ctx, time.Unix(expiration, 0))
		}
		if err := n.remove(ctx, key); err != nil {
			return err
		}
	}
	return nil
}
