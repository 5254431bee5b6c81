package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// alarmAfter is the delay of a probe's alarm.
const alarmAfter = 300 * time.Millisecond

// probeObject is a class that exposes duplicate activations, stale reads and early alarms. It serves
// reads from memory and writes the ID of its activation into each batch.
//
//	POST /put/{key}  value   {"version":n}
//	GET  /get/{key}          {"version":n,"value":"…"}
//	POST /alarm              {"due":ms}
//	GET  /history            {"values":["…"]}: all written values, in order
//	GET  /fired              {"due":ms,"pending":bool}: the last alarm that fired
type probeObject struct {
	storage actor.Storage
	watch   *singleOwnerChecker
	mark    string // identifies this activation
	version int64
	values  map[string]string
	fired   int64
	key     string // the storage key that holds the version field
}

func newProbe(watch *singleOwnerChecker, node string) actor.Class {
	return newProbeWith(watch, node, "version")
}

// newProbeWith returns a probeObject class that stores its version under the given key.
func newProbeWith(watch *singleOwnerChecker, node, key string) actor.Class {
	return actor.Class{New: func(ctx context.Context, state actor.State) (http.Handler, error) {
		p := &probeObject{storage: state.Storage(), watch: watch, mark: watch.mark(node), values: make(map[string]string), key: key}
		var err error
		if p.version, _, err = actor.Get[int64](ctx, p.storage, key); err != nil {
			return nil, err
		}
		if p.fired, _, err = actor.Get[int64](ctx, p.storage, "fired"); err != nil {
			return nil, err
		}
		entries, err := actor.List[string](ctx, p.storage, actor.ListOptions{Prefix: "value/"})
		for _, e := range entries {
			p.values[strings.TrimPrefix(e.Key, "value/")] = e.Value
		}
		return p, err
	}}
}

type probeResponse struct {
	Version int64
	Value   string
	Values  []string
	Due     int64
	Pending bool
}

// ServeHTTP implements http.Handler.
func (p *probeObject) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	result, err := p.route(r)
	if err == nil {
		err = json.NewEncoder(w).Encode(result)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (p *probeObject) route(r *http.Request) (result probeResponse, err error) {
	ctx := r.Context()
	verb, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	switch verb {
	case "put":
		value, err := io.ReadAll(r.Body)
		if err != nil {
			return result, err
		}
		p.version++
		p.values[key] = string(value)
		return probeResponse{Version: p.version}, errors.Join(
			actor.Put(ctx, p.storage, fmt.Sprintf("history/%09d", p.version), string(value)),
			actor.Put(ctx, p.storage, "by", p.mark), actor.Put(ctx, p.storage, p.key, p.version),
			actor.Put(ctx, p.storage, "value/"+key, string(value)))
	case "get":
		return probeResponse{Version: p.version, Value: p.values[key]}, nil
	case "history":
		entries, err := actor.List[string](ctx, p.storage, actor.ListOptions{Prefix: "history/"})
		for _, e := range entries {
			result.Values = append(result.Values, e.Value)
		}
		return result, err
	case "alarm":
		due := time.Now().Add(alarmAfter)
		return probeResponse{Due: due.UnixMilli()}, errors.Join(actor.Put(ctx, p.storage, "by", p.mark), p.storage.SetAlarm(ctx, due))
	case "fired":
		_, pending, err := p.storage.Alarm(ctx)
		return probeResponse{Due: p.fired, Pending: pending}, err
	}
	return result, fmt.Errorf("probe: no verb %q", verb)
}

// Alarm implements actor.AlarmHandler.
func (p *probeObject) Alarm(ctx context.Context, info actor.AlarmInfo) error {
	if time.Now().Before(info.Scheduled) {
		p.watch.fault(fmt.Errorf("an alarm that was due at %v fired at %v", info.Scheduled, time.Now()))
	}
	p.fired = info.Scheduled.UnixMilli()
	return errors.Join(actor.Put(ctx, p.storage, "by", p.mark), actor.Put(ctx, p.storage, "fired", p.fired))
}

// singleOwnerChecker checks that only one node commits in each ownership epoch, and that activations
// of an object never overlap.
type singleOwnerChecker struct {
	last atomic.Int64 // number of the most recent activation ID

	mu     sync.Mutex // guards the following fields
	owners map[shardEpoch]string
	acts   map[objectEpoch][]string // activations in commit order
	errs   []error
}

type shardEpoch struct {
	shard     uint32
	ownership uint64
}

type objectEpoch struct {
	object    actor.ID
	ownership uint64
}

func newSingleOwnerChecker() *singleOwnerChecker {
	return &singleOwnerChecker{owners: make(map[shardEpoch]string), acts: make(map[objectEpoch][]string)}
}

// mark returns a unique activation ID.
func (a *singleOwnerChecker) mark(node string) string {
	return fmt.Sprintf("%s-%d", node, a.last.Add(1))
}

func (a *singleOwnerChecker) fault(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.errs = append(a.errs, err)
}

// owns records that node committed in an ownership epoch.
func (a *singleOwnerChecker) owns(node string, shard uint32, ownership uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	key := shardEpoch{shard, ownership}
	if owner, ok := a.owners[key]; ok && owner != node {
		a.errs = append(a.errs, fmt.Errorf("shard %d: %s and %s both have ownership %d", shard, owner, node, ownership))
	}
	a.owners[key] = node
}

// committed records a committed batch. Within an ownership epoch, an activation must not commit once
// a newer activation has committed.
func (a *singleOwnerChecker) committed(object actor.ID, ownership uint64, mark string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	key := objectEpoch{object, ownership}
	marks := a.acts[key]
	if len(marks) > 0 && marks[len(marks)-1] == mark {
		return
	}
	if slices.Contains(marks, mark) {
		a.errs = append(a.errs,
			fmt.Errorf("object %v: activation %s of ownership %d overlaps with %s", object, mark, ownership, marks[len(marks)-1]))
		return
	}
	a.acts[key] = append(marks, mark)
}

// check returns the violations.
func (a *singleOwnerChecker) check() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return errors.Join(a.errs...)
}

// watchedCommitter reports commits to a singleOwnerChecker.
type watchedCommitter struct {
	host.Committer

	watch *singleOwnerChecker
	node  string
	shard func(actor.ID) uint32
}

// Commit implements host.Committer.
func (c watchedCommitter) Commit(object actor.ID, ownership uint64, data []byte, done func(error)) {
	c.Committer.Commit(object, ownership, data, func(err error) {
		if err == nil {
			c.watch.owns(c.node, c.shard(object), ownership)
			if mark, ok := markOf(data); ok {
				c.watch.committed(object, ownership, mark)
			}
		}
		done(err)
	})
}

// markOf returns the activation ID in a probe's batch.
func markOf(data []byte) (string, bool) {
	batch, err := record.DecodeBatch(data)
	if err != nil {
		return "", false
	}
	for _, w := range batch.Writes {
		if w.Key == "by" && len(w.Value) > 1 {
			return string(w.Value[1:]), true
		}
	}
	return "", false
}
