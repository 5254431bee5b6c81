package js

import (
	"context"
	"fmt"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// errEnded is what becomes of work whose party has ended.
var errEnded = fmt.Errorf("js: %w", actor.ErrEnded)

// work is work outside of the VM that an object waits for. Its completion is an event of its
// own, in whose turn it settles what waits for it.
type work struct {
	object  *object
	ctx     context.Context // of the event that began it
	pending *actor.Pending
	finish  func(ended error) // set by Resume. Guarded by works.mu
}

// works are those of one activation that have not finished. Each is finished once: in a turn of the
// object, or after its end, to free what belongs to it in the VM.
type works struct {
	life   context.Context // done when the activation has ended
	cancel context.CancelFunc

	mu    sync.Mutex // guards the following fields
	open  map[*work]struct{}
	ended bool
}

func newWorks() works {
	life, cancel := context.WithCancel(context.Background())
	return works{life: life, cancel: cancel}
}

func (ws *works) add(w *work) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.open == nil {
		ws.open = make(map[*work]struct{})
	}
	ws.open[w] = struct{}{}
}

// busy reports whether there is any.
func (ws *works) busy() bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return len(ws.open) > 0
}

// remove reports whether the work had not finished.
func (ws *works) remove(w *work) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	_, open := ws.open[w]
	delete(ws.open, w)
	return open
}

// resumed reports whether the activation lives, so that an event will finish the work.
func (ws *works) resumed(w *work, finish func(error)) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w.finish = finish
	if ws.ended {
		delete(ws.open, w)
	}
	return !ws.ended
}

// end returns what has to finish although its event will not come.
func (ws *works) end() (finish []func(error)) {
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

// begin implements party.
func (o *object) begin(ctx context.Context, what string) (web.Work, error) {
	if o.exclusives.inTransaction() {
		return nil, engine.TypeError("Nothing may be waited for in a transaction but storage, and this is %s.", what)
	}
	pending, err := o.state.Pending(ctx)
	if err != nil {
		return nil, hostError(err)
	}
	w := &work{object: o, ctx: ctx, pending: pending}
	o.works.add(w)
	return w, nil
}

// Context implements web.Work.
func (w *work) Context() context.Context { return w.object.works.life }

// Emit implements web.Work. It is called in the turn in which the work began.
func (w *work) Emit(f func(err error)) {
	err := w.object.sending.flush(w.object)
	if err == nil {
		err = w.object.state.Storage().Emit(w.ctx, f)
	}
	if err != nil {
		f(err)
	}
}

// Drop implements web.Work.
func (w *work) Drop() {
	w.object.works.remove(w)
	w.pending.Resume(nil)
}

// Resume implements web.Work.
func (w *work) Resume(finish func(ended error)) { w.resume(w.pending.Resume, finish) }

// resume runs finish in the event that post queues.
func (w *work) resume(post func(func(context.Context)), finish func(ended error)) {
	o := w.object
	if !o.works.resumed(w, finish) {
		o.vm.later(func() { finish(errEnded) })
		return
	}
	post(func(ctx context.Context) {
		if !o.works.remove(w) {
			return
		}
		ran := false
		err := o.run(ctx, func() error {
			ran = true
			finish(nil)
			return nil
		})
		if !ran {
			o.vm.later(func() { finish(errEnded) })
		}
		_ = o.failed("continuation", err) // it has ended the activation, whose callers are told
		o.doubtHung(ctx)
	})
}
