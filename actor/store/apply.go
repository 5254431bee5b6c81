package store

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/placement"
)

// Apply executes batches in order. In the same atomic write, it stores the log index and header. It
// does not sync; until Sync, durability comes from the Raft log. The result is deterministic and
// does not depend on how the batches are grouped into calls.
//
// On error nothing has changed, and the caller must stop the shard. A page patch that is invalid on
// every replica does not cause an error. Instead, Apply skips the batch and marks the object as
// damaged (see [Store.SkippedSince]).
func (s *Store) Apply(shard uint32, batches [][]byte, index uint64, header []byte) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.refs.Done()
	a, err := s.applier(shard)
	if err == nil {
		if err = a.run(batches, index, header); err != nil {
			a.damaged = nil // the cache may hold damage marks that were never stored
		}
	}
	if err != nil {
		return s.wrapError(fmt.Sprintf("apply entry %d of shard %d", index, shard), err)
	}
	if s.alarmSet != nil {
		for _, e := range a.used() {
			if e.alarm.set && e.alarm.exists {
				s.alarmSet(shard, e.alarm.current.Due)
			}
		}
	}
	for kind, due := range a.dueJobs {
		if s.jobSet != nil {
			s.jobSet(shard, kind, due)
		}
	}
	return nil
}

func (s *Store) applier(shard uint32) (*applier, error) {
	s.mu.RLock()
	a := s.appliers[shard]
	s.mu.RUnlock()
	if a != nil {
		return a, nil
	}
	if shard >= placement.MaxShards {
		return nil, errors.New("no such shard")
	}
	index, _, err := s.Position(shard)
	if err != nil {
		return nil, err
	}
	a = &applier{
		store: s, shard: shard, prefix: s.prefixOfShard(shard), index: index, edits: make(map[actor.ID]*objectEdit), dueJobs: make(dueJobs),
	}
	s.mu.Lock()
	s.appliers[shard] = a
	s.mu.Unlock()
	return a, nil
}

// Limits on the scratch memory that each applier reuses, and on how many keys DeleteAll deletes one by one.
const (
	maxReusedEdits   = 64
	maxReusedSockets = 64 // per objectEdit
	maxReusedChanges = 64 // per slice of the decoded batch
	maxReusedBytes   = 64 << 10
	maxPointDeletes  = 64
)

// applier executes the batches of one shard. Key writes go directly to a Pebble batch. Records, pages,
// alarms and sequence numbers are edited in memory and written once per Apply. A later batch in the
// same Apply can thus see earlier changes, although an unindexed Pebble batch cannot be read back.
type applier struct {
	// Immutable.
	store  *Store
	shard  uint32
	prefix uint32

	// Owned by the goroutine that applies the shard.
	covers placement.Coverage // as of the current Apply
	index  uint64             // last applied
	out    *pebble.Batch
	edits  map[actor.ID]*objectEdit // objects touched by this Apply
	list   []*objectEdit            // the values of edits in insertion order, then spares for reuse
	batch  record.Batch             // scratch
	key    []byte                   // scratch
	value  []byte                   // scratch

	dueJobs dueJobs

	damaged      map[actor.ID]DamageMark // cache of the shard's damage marks; nil until loaded
	damagedCount atomic.Int64            // see Store.DamagedCount; read by any goroutine
}

func (a *applier) run(batches [][]byte, index uint64, header []byte) error {
	if index <= a.index {
		return fmt.Errorf("entry %d is already applied", a.index)
	}
	c, ok := a.store.stored(a.shard)
	if !ok {
		c.Coverage = placement.CoverageOf(placement.ShardID(a.prefix), a.store.prefixes)
		c.Shard = placement.ShardID(a.shard) // invalid unless a new cluster has the shard
		if err := a.store.claim(c, pebble.NoSync); err != nil {
			return err
		}
	}
	a.covers = c.Coverage
	if err := a.loadDamaged(); err != nil {
		return err
	}
	a.begin(batches)
	defer a.end()
	for i, data := range batches {
		if err := a.execute(data); err != nil {
			return fmt.Errorf("batch %d: %w", i, err)
		}
	}
	for _, e := range a.used() {
		if err := e.flush(a); err != nil {
			return err
		}
	}
	a.key = a.store.appendPositionKey(a.key[:0], a.shard)
	a.value = appendPosition(a.value[:0], index, header)
	if err := a.out.Set(a.key, a.value, nil); err != nil {
		return err
	}
	if err := markIndexed(a.out, a.shard, index); err != nil {
		return err
	}
	if err := a.out.Commit(pebble.NoSync); err != nil {
		return err
	}
	a.index = index
	return nil
}

// begin discards the previous edits and creates the Pebble batch. That batch is indexed only if a
// batch must scan keys written in the same Apply.
func (a *applier) begin(batches [][]byte) {
	if len(a.edits) > maxReusedEdits {
		a.edits, a.list = make(map[actor.ID]*objectEdit), nil
	}
	clear(a.edits)
	clear(a.dueJobs)
	if slices.ContainsFunc(batches, record.ScansObject) {
		a.out = a.store.db.NewIndexedBatch()
	} else {
		a.out = a.store.db.NewBatch()
	}
}

// end drops references to the caller's data. It keeps the edits, which Apply still reads.
func (a *applier) end() {
	a.out.Close() //nolint:errcheck // only releases memory
	a.out = nil
	a.batch = record.Batch{Writes: a.batch.Writes, Pages: a.batch.Pages, Sockets: a.batch.Sockets}
	if max(cap(a.batch.Writes), cap(a.batch.Pages), cap(a.batch.Sockets)) > maxReusedChanges {
		a.batch = record.Batch{}
	}
	clear(a.batch.Writes[:cap(a.batch.Writes)])
	clear(a.batch.Pages[:cap(a.batch.Pages)])
	clear(a.batch.Sockets[:cap(a.batch.Sockets)])
	if cap(a.value) > maxReusedBytes {
		a.value = nil
	}
}

// used returns the edits of this Apply.
func (a *applier) used() []*objectEdit { return a.list[:len(a.edits)] }

func (a *applier) execute(data []byte) error {
	b := &a.batch
	if err := b.Decode(data); err != nil {
		return err
	}
	if !a.covers.Has(b.Object) {
		return fmt.Errorf("object %s: %w", b.Object, placement.ErrCoverage)
	}
	e := a.edit(b.Object)
	if _, damaged := a.damaged[e.id]; damaged && b.Admin == record.AdminNone && !b.Cleanup {
		a.store.skips.add(e.id)
		return nil
	}
	pages, err := e.patchPages(a, b)
	if errors.Is(err, errBadPatch) {
		return a.markDamaged(e, err)
	}
	if err != nil {
		return err
	}
	return a.applyBatch(e, b, pages)
}

func (a *applier) applyBatch(e *objectEdit, b *record.Batch, pages [][]byte) error {
	if err := e.merge(a, b); err != nil {
		return err
	}
	if b.Wipe {
		if err := e.wipe(a); err != nil {
			return err
		}
	}
	write := a.write
	if b.Admin == record.AdminStage {
		write = a.stage
	}
	if err := write(e, b.Writes); err != nil {
		return err
	}
	e.setPages(b, pages)
	if err := e.applyAdmin(a, b.Admin); err != nil {
		return err
	}
	if err := e.alarm.change(a, e.id, b.Alarm); err != nil {
		return err
	}
	for i := range b.Sockets {
		if err := e.changeSocket(a, &b.Sockets[i]); err != nil {
			return err
		}
	}
	if err := a.changeOutbox(e.id, &b.Outbox); err != nil {
		return err
	}
	if err := e.changeIdempotency(a, b.Idempotency); err != nil {
		return err
	}
	if err := e.changeJobs(a, b.Jobs); err != nil {
		return err
	}
	if err := a.changeQuarantine(e.id, b.Quarantine); err != nil {
		return err
	}
	if b.DeleteIfEmpty {
		return e.deleteIfEmpty(a)
	}
	return nil
}

func (a *applier) changeOutbox(id actor.ID, c *record.OutboxChange) error {
	if err := a.changeAcknowledged(id, c.Acknowledged); err != nil {
		return err
	}
	for _, number := range c.Delivered {
		a.key = appendOutboxKey(a.key[:0], a.prefix, id, number)
		if err := a.out.Delete(a.key, nil); err != nil {
			return err
		}
	}
	if len(c.Part) == 0 {
		return nil
	}
	a.key = appendOutboxKey(a.key[:0], a.prefix, id, c.Number)
	return a.out.Set(a.key, c.Part, nil)
}

func (a *applier) changeAcknowledged(id actor.ID, all []record.GatewayAck) error {
	switch {
	case all == nil:
		return nil
	case len(all) == 0:
		return a.out.Delete(a.objectKey(kindOutbox, id), nil)
	}
	a.value = record.AppendGatewayAcks(append(a.value[:0], recordVersion), all)
	return a.out.Set(a.objectKey(kindOutbox, id), a.value, nil)
}

func (a *applier) edit(id actor.ID) *objectEdit {
	if e := a.edits[id]; e != nil {
		e.revisited = true
		return e
	}
	if len(a.edits) == len(a.list) {
		a.list = append(a.list, new(objectEdit))
	}
	e := a.list[len(a.edits)]
	if len(e.sockets) > maxReusedSockets {
		e.sockets = nil
	}
	clear(e.sockets)
	*e = objectEdit{id: id, sockets: e.sockets}
	a.edits[id] = e
	return e
}

func (a *applier) write(e *objectEdit, writes []record.Write) error {
	for i := range writes {
		w := &writes[i]
		a.key = append(a.objectKey(kindKey, e.id), w.Key...)
		var err error
		if w.Delete {
			err = a.out.Delete(a.key, nil)
		} else {
			err = a.out.Set(a.key, w.Value, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// objectKey builds a key in a.key. The result is valid until the next key is built.
func (a *applier) objectKey(kind byte, id actor.ID) []byte {
	a.key = appendObjectKey(a.key[:0], a.prefix, kind, id)
	return a.key
}

func (a *applier) socketKey(id actor.ID, socket actor.SocketID, part byte) []byte {
	a.key = appendSocketKey(a.key[:0], a.prefix, id, socket, part)
	return a.key
}
