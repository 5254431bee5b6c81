package js

import (
	"context"
	"fmt"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// errEnded is passed to operations whose activation or Worker request has ended.
var errEnded = fmt.Errorf("js: %w", actor.ErrEnded)

// asyncOperation is a timer, fetch or other I/O of an object. When it completes, a new event enters
// JavaScript and settles the waiting promise.
type asyncOperation struct {
	object  *object
	ctx     context.Context // the context of the event that started the operation
	pending *host.PendingOperation
	wait    *transactionWait  // nil unless a transaction started the operation
	finish  func(ended error) // set by Resume; guarded by pendingOperations.mu
}

// pendingOperations holds the unfinished operations of an activation. Each operation's callback
// runs exactly once, normally in a turn of the object. If the activation has ended, the callback
// only frees its JavaScript values.
type pendingOperations struct {
	ctx    context.Context // done when the activation has ended
	cancel context.CancelFunc

	mu    sync.Mutex // guards the following fields
	open  map[*asyncOperation]struct{}
	ended bool
}

func newOperationSet() pendingOperations {
	ctx, cancel := context.WithCancel(context.Background())
	return pendingOperations{ctx: ctx, cancel: cancel}
}

func (ws *pendingOperations) add(w *asyncOperation) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.open == nil {
		ws.open = make(map[*asyncOperation]struct{})
	}
	ws.open[w] = struct{}{}
}

func (ws *pendingOperations) busy() bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return len(ws.open) > 0
}

// remove deletes w from the set and reports whether it was there.
func (ws *pendingOperations) remove(w *asyncOperation) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	_, open := ws.open[w]
	delete(ws.open, w)
	return open
}

// resumed stores an operation's callback. It reports false if the activation has ended.
func (ws *pendingOperations) resumed(w *asyncOperation, finish func(error)) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w.finish = finish
	if ws.ended {
		delete(ws.open, w)
	}
	return !ws.ended
}

// end cancels all operations, and returns the callbacks that were still waiting to run.
func (ws *pendingOperations) end() (finish []func(error)) {
	ws.cancel()
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.ended = true
	for w := range ws.open {
		if w.finish != nil {
			finish = append(finish, w.finish)
			delete(ws.open, w)
		}
	}
	return finish
}

// begin implements turnOwner.
func (o *object) begin(ctx context.Context) (web.AsyncOp, error) {
	return o.beginWith(ctx, o.state.Pending)
}

// beginWith starts an operation, which it registers with the host by calling register. It first
// flushes the WebSocket messages sent so far, so that they precede any output of the operation.
func (o *object) beginWith(ctx context.Context, register func(context.Context) (*host.PendingOperation, error)) (web.AsyncOp, error) {
	if err := o.vm.turn.scope.checkTransaction(); err != nil {
		return nil, err
	}
	if err := o.sends.flush(o); err != nil {
		return nil, err
	}
	wait, err := o.joinTransaction()
	if err != nil {
		return nil, hostError(err)
	}
	if wait != nil {
		ctx = o.vm.turn.ctx
	}
	pending, err := register(ctx)
	if err != nil {
		return nil, hostError(err)
	}
	w := &asyncOperation{object: o, ctx: ctx, pending: pending, wait: wait}
	w.count(1)
	o.operations.add(w)
	return w, nil
}

// count adjusts the number of operations that a transaction may be waiting for. It is called in a turn.
func (w *asyncOperation) count(delta int) {
	if w.wait != nil {
		w.wait.operations += delta
	}
}

// Context implements web.AsyncOp.
func (w *asyncOperation) Context() context.Context { return w.object.operations.ctx }

// AfterCommit implements web.AsyncOp. It is called in the turn that started the operation.
func (w *asyncOperation) AfterCommit(f func(err error)) {
	o := w.object
	if err := o.afterTransaction(func() error { return o.state.Storage().AfterCommit(w.ctx, f) }, f); err != nil {
		f(err)
	}
}

// Cancel implements web.AsyncOp.
func (w *asyncOperation) Cancel() {
	w.count(-1)
	w.object.operations.remove(w)
	w.pending.Resume(nil)
}

// Resume implements web.AsyncOp.
func (w *asyncOperation) Resume(finish func(ended error)) { w.resume(w.pending.Resume, finish) }

// resume calls post to queue an event, and runs finish in that event.
func (w *asyncOperation) resume(post func(func(context.Context)), finish func(ended error)) {
	o := w.object
	if !o.operations.resumed(w, finish) {
		o.vm.deferCleanup(func() { finish(errEnded) })
		return
	}
	post(func(ctx context.Context) {
		if !o.operations.remove(w) {
			return
		}
		ran := false
		err := o.run(ctx, func() error {
			ran = true
			w.count(-1)
			finish(nil)
			return nil
		})
		if !ran {
			o.vm.deferCleanup(func() { finish(errEnded) })
		}
		_ = o.failed(ctx, "continuation", err) // the error has already ended the activation
		o.checkHung(ctx)
	})
}
