package hosttest

import (
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// CommitOutcome selects how a [Committer] handles a batch.
type CommitOutcome int

// Commit outcomes. The last two violate the host.Committer contract, so that tests can verify their checkers.
const (
	Apply          CommitOutcome = iota // applied and acknowledged
	Reject                              // not applied; reports actor.ErrRejected
	UnknownApplied                      // applied; reports actor.ErrOutcomeUnknown
	UnknownDropped                      // not applied; reports actor.ErrOutcomeUnknown
	AckUnapplied                        // acknowledged but not applied
	TornWrite                           // half of the writes are applied; reports actor.ErrOutcomeUnknown
)

// PendingCommit is a batch that has been submitted but not yet applied.
type PendingCommit struct {
	Object actor.ID
	Batch  *record.Batch
	data   []byte
	epoch  uint64
	done   func(error)
}

// Committer is a host.Committer that applies batches to a local store, in order, on its own
// goroutine. Its methods delay or fail commits and ownership proofs, and are safe for concurrent
// use.
type Committer struct {
	store *store.Store
	shard func(actor.ID) uint32

	mu           sync.Mutex // guards the following fields
	cond         sync.Cond
	ownership    uint64
	ownershipErr error
	foreign      func(actor.ID) bool // selects objects owned by another node; may be nil
	proofErr     error
	proofsHeld   bool
	proofs       []func() // held proofs
	held         bool
	outcome      func(*PendingCommit) CommitOutcome
	failedEpoch  uint64 // latest ownership epoch in which a commit failed
	queue        []*PendingCommit
	index        map[uint32]uint64
	steps        int  // number of batches that Step has allowed through despite Hold
	applying     bool // a batch has left the queue, and its outcome has not been reported yet
	crashed      bool
	closed       bool
	wg           sync.WaitGroup
}

func newCommitter(shard func(actor.ID) uint32) *Committer {
	c := &Committer{shard: shard, ownership: 1, index: make(map[uint32]uint64)}
	c.cond.L = &c.mu
	c.wg.Go(c.run)
	return c
}

// Ownership implements host.Committer.
func (c *Committer) Ownership(object actor.ID) (uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.foreign != nil && c.foreign(object) {
		return 0, actor.ErrNotOwner
	}
	return c.ownership, c.ownershipErr
}

// Prove implements host.Committer.
func (c *Committer) Prove(_ actor.ID, ownership uint64, done func(error)) {
	c.mu.Lock()
	if c.proofsHeld {
		c.proofs = append(c.proofs, func() { done(c.proof(ownership)) })
		c.mu.Unlock()
		return
	}
	c.mu.Unlock()
	done(c.proof(ownership))
}

func (c *Committer) proof(ownership uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.proofErr != nil {
		return c.proofErr
	}
	if ownership != c.ownership {
		return actor.ErrNotOwner
	}
	return nil
}

// HoldProofs delays ownership proofs until StepProofs or ReleaseProofs.
func (c *Committer) HoldProofs() { c.set(func() { c.proofsHeld = true }) }

// StepProofs completes the proofs that are currently held and returns their count.
func (c *Committer) StepProofs() int {
	var proofs []func()
	c.set(func() { proofs, c.proofs = c.proofs, nil })
	for _, complete := range proofs {
		complete()
	}
	return len(proofs)
}

// ReleaseProofs completes the held proofs and stops holding new ones.
func (c *Committer) ReleaseProofs() {
	c.set(func() { c.proofsHeld = false })
	c.StepProofs()
}

// Commit implements host.Committer.
func (c *Committer) Commit(object actor.ID, ownership uint64, data []byte, done func(error)) {
	batch, err := record.DecodeBatch(data)
	if err != nil {
		panic(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue = append(c.queue, &PendingCommit{Object: object, Batch: batch, data: data, epoch: ownership, done: done})
	c.cond.Broadcast()
}

func (c *Committer) run() {
	for {
		c.mu.Lock()
		for !c.closed && (c.held && c.steps == 0 || len(c.queue) == 0) {
			c.cond.Wait()
		}
		if len(c.queue) == 0 {
			c.mu.Unlock()
			return
		}
		next := c.queue[0]
		c.queue = c.queue[1:]
		if c.held {
			c.steps--
		}
		outcome := c.outcomeLocked(next)
		c.applying = true
		c.mu.Unlock()
		next.done(c.execute(next, outcome))
		c.set(func() { c.applying = false })
	}
}

func (c *Committer) outcomeLocked(next *PendingCommit) CommitOutcome {
	switch {
	case c.crashed:
		return UnknownDropped
	case next.epoch != c.ownership || next.epoch <= c.failedEpoch:
		return Reject
	}
	outcome := Apply
	if c.outcome != nil {
		outcome = c.outcome(next)
	}
	if outcome != Apply && outcome != AckUnapplied {
		c.failedEpoch = next.epoch
	}
	return outcome
}

func (c *Committer) execute(next *PendingCommit, outcome CommitOutcome) error {
	switch outcome {
	case Reject:
		return actor.ErrRejected
	case UnknownDropped:
		return actor.ErrOutcomeUnknown
	case AckUnapplied:
		return nil
	case TornWrite:
		torn := *next.Batch
		torn.Writes, torn.Alarm = torn.Writes[:len(torn.Writes)/2], record.AlarmChange{}
		next.data = torn.Append(nil)
	case Apply, UnknownApplied:
	}
	shard := c.shard(next.Object)
	c.mu.Lock()
	c.index[shard]++
	index := c.index[shard]
	c.mu.Unlock()
	if err := c.store.Apply(shard, [][]byte{next.data}, index, nil); err != nil {
		panic(err)
	}
	if outcome != Apply {
		return actor.ErrOutcomeUnknown
	}
	return nil
}

// Hold delays all batches until Step or Release.
func (c *Committer) Hold() { c.set(func() { c.held = true }) }

// Step lets the next n held batches through.
func (c *Committer) Step(n int) { c.set(func() { c.steps += n }) }

// Release lets all held batches through and stops holding new ones.
func (c *Committer) Release() { c.set(func() { c.held, c.steps = false, 0 }) }

// SetOutcome installs a function that chooses each batch's outcome; nil applies every batch. Once a
// commit fails, later batches of the same ownership epoch are rejected. The function must not call
// the Committer.
func (c *Committer) SetOutcome(outcome func(*PendingCommit) CommitOutcome) {
	c.set(func() { c.outcome = outcome })
}

// SetOwnership sets the ownership epoch.
func (c *Committer) SetOwnership(ownership uint64) { c.set(func() { c.ownership = ownership }) }

// FailOwnership makes Ownership return err. A nil err restores normal operation.
func (c *Committer) FailOwnership(err error) { c.set(func() { c.ownershipErr = err }) }

// SetOwned restricts the node to the objects for which owns returns true.
func (c *Committer) SetOwned(owns func(actor.ID) bool) {
	c.set(func() { c.foreign = func(object actor.ID) bool { return !owns(object) } })
}

// FailProofs makes Prove report err. A nil err restores normal operation.
func (c *Committer) FailProofs(err error) { c.set(func() { c.proofErr = err }) }

func (c *Committer) set(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
	c.cond.Broadcast()
}

// Pending returns the number of queued batches.
func (c *Committer) Pending() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.queue)
}

// Flush waits until every batch has an outcome or is held. Call it between a drain and the end of the
// ownership epoch: in a cluster, submitted batches precede the handover in the log.
func (c *Committer) Flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.applying || len(c.queue) > 0 && (!c.held || c.steps > 0) {
		c.cond.Wait()
	}
}

func (c *Committer) crash() { c.set(func() { c.crashed, c.held = true, false }) }

func (c *Committer) close() {
	c.set(func() { c.closed, c.held = true, false })
	c.wg.Wait()
}

// NextOwnership increments the ownership epoch, as a cluster does after a failed commit.
func (c *Committer) NextOwnership() { c.set(func() { c.ownership++ }) }
