package host

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// overloadedRetry is the delay before retrying an administrative batch that was rejected as overloaded.
const overloadedRetry = 100 * time.Millisecond

// errLocked ends an activation so that an operator can change its object. Queued events move to the
// next activation.
var errLocked = fmt.Errorf("%w: an operator is changing its storage", errReloaded)

// WriteLock serializes an administrative write with the activations of its object. An
// activation caches stored state and encodes pages as patches against it, so nothing else may
// change that state during its lifetime. The lock is granted only after every batch of the previous
// activation has committed or failed. The next activation reads nothing until the lock is released.
// No code of the class runs, so the lock also works for objects that cannot start.
type WriteLock struct {
	host      *Host
	object    actor.ID
	ownership uint64
	wasActive bool         // taking the lock has ended an activation
	refs      atomic.Int32 // one for the lock holder, plus one per uncommitted batch

	// committed, if set before a batch is proposed, is called when that batch has committed, even if
	// the lock holder has stopped waiting. It is called before the object is unlocked, and must not block.
	committed func()
}

// Lock ends the object's activation and returns the lock, which the caller must release. If
// graceful is set, running handlers first get the same grace period as in [Host.Reload].
func (h *Host) Lock(ctx context.Context, object actor.ID, graceful bool) (_ *WriteLock, err error) {
	act, err := h.activations.lock(ctx, object)
	if err != nil {
		return nil, err
	}
	l := &WriteLock{host: h, object: object}
	l.refs.Store(1)
	if act != nil {
		ended, _ := act.hasEnded()
		l.wasActive = !ended
		err = act.endForOperator(ctx, graceful)
	}
	if err == nil {
		l.ownership, err = h.committer.Ownership(object)
	}
	if err == nil {
		err = l.finishSwap(ctx)
	}
	if err != nil {
		l.Release()
		return nil, err
	}
	return l, nil
}

// WasActive reports whether taking the lock has ended an activation.
func (l *WriteLock) WasActive() bool { return l.wasActive }

// Replace atomically replaces the object's data, and repairs the object if it is damaged. stage commits the
// new data in batches with [record.AdminStage], and returns the other changes of the swap. If endSessions is
// set, the swap also closes the object's sockets. If Replace fails, the object is unchanged, unless the
// outcome is unknown.
func (l *WriteLock) Replace(ctx context.Context, endSessions bool, stage func() (*record.Batch, error)) error {
	stored, _, err := l.host.store.Object(l.object)
	if err == nil && stored.Staged {
		err = l.Commit(ctx, &record.Batch{Admin: record.AdminDiscard})
	}
	if err != nil {
		return err
	}
	swap, err := stage()
	if err == nil && endSessions {
		err = l.detachSockets(swap)
	}
	if err == nil {
		defer l.host.alarms.retry() // the alarm of a damaged object can run again
		swap.Admin = record.AdminSwap
		err = l.Commit(ctx, swap)
	}
	if l.committed = nil; err != nil { // if the discard fails too, the next activation or import repeats it
		l.propose(&record.Batch{Admin: record.AdminDiscard, DeleteIfEmpty: true})
		return err
	}
	_ = l.finishSwap(ctx) // the swap has committed; if this fails, the next activation or lock continues
	return nil
}

// detachSockets makes the swap detach the object's sockets. The next activation gets their close
// events. If this node fails before it has told the gateways, they learn it when they attach.
func (l *WriteLock) detachSockets(swap *record.Batch) error {
	sockets, err := l.host.store.Sockets(l.object)
	for i := range sockets {
		swap.Sockets = append(swap.Sockets, record.SocketChange{
			Op: record.SocketSession, Socket: sockets[i].Socket, Conn: record.DetachedConn(uint64(i)), Number: sockets[i].Number,
		})
	}
	l.committed = func() { l.closeSockets(sockets, closeRestart, "the object was restored") }
	return err
}

func (l *WriteLock) closeSockets(sockets []store.Socket, code int, reason string) {
	for i := range sockets {
		conn := sockets[i].Conn
		l.host.gateways.Deliver(conn.Gateway(), l.object, record.Frame{Kind: record.FrameClose, Socket: conn, Code: code, Reason: reason})
	}
}

// finishSwap applies the writes that a committed import has left staged. Its errors never mean an
// unknown outcome, because a step does not change the object's data.
func (l *WriteLock) finishSwap(ctx context.Context) error {
	for {
		if stored, _, err := l.host.store.Object(l.object); err != nil || !stored.Swapping {
			return err
		}
		if err := l.Commit(ctx, &record.Batch{Admin: record.AdminNextStep}); err != nil {
			return stepFailed(err)
		}
	}
}

// stepFailed returns the error for an operation that has not begun, because a step of a swap has failed.
func stepFailed(err error) error {
	if isRejection(err) {
		return err
	}
	return fmt.Errorf("%w: finish an import: %s", actor.ErrRejected, err.Error())
}

// endForOperator ends the activation and waits until none of its batches is in flight.
func (act *activation) endForOperator(ctx context.Context, graceful bool) error {
	act.mu.Lock()
	started := act.object != nil
	act.mu.Unlock()
	if graceful && started {
		act.state.Reload()
	} else if err := act.host.work.trySpawn(func() { act.end(errLocked, nil) }); err != nil {
		return err
	}
	select {
	case <-act.lifecycle.settled:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Release unlocks the object once every batch proposed under the lock has committed or failed.
func (l *WriteLock) Release() {
	if l.refs.Add(-1) == 0 {
		l.host.activations.unlock(l.object)
	}
}

func (l *WriteLock) propose(b *record.Batch) <-chan error {
	b.Object = l.object
	h, outcome, committed := l.host, make(chan error, 1), l.committed
	data := b.Append(nil)
	l.refs.Add(1)
	h.budget.Add(membudget.Objects, int64(len(data)))
	h.committer.Commit(l.object, l.ownership, data, func(err error) {
		h.budget.Add(membudget.Objects, -int64(len(data)))
		if err == nil && committed != nil {
			committed()
		}
		l.Release()
		outcome <- err
	})
	return outcome
}

// Commit makes a batch durable. It retries while the shard is overloaded.
func (l *WriteLock) Commit(ctx context.Context, b *record.Batch) error {
	for ctx.Err() == nil {
		select {
		case err := <-l.propose(b):
			if !errors.Is(err, actor.ErrOverloaded) {
				return err
			}
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", actor.ErrOutcomeUnknown, context.Cause(ctx))
		}
		retry.Sleep(ctx, overloadedRetry)
	}
	return context.Cause(ctx)
}
