package web

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// pipe is a body that JavaScript makes piece by piece and Go reads. JavaScript may be chunkSize bytes ahead; then its next write
// waits, which is a Work of its own, until a reader has caught up. What it writes may reveal what its object has stored, so the reader
// gets it only when the output gate has released it.
type pipe struct {
	mu       sync.Mutex
	more     *sync.Cond
	data     []byte
	read     int64  // bytes before data
	released int64  // bytes that the reader may have, with those
	err      error  // after what is released: io.EOF, or why the rest does not come
	closed   bool   // by the reader
	ready    func() // the writer waits for it; nil if it does not
	gone     func(reason string)
}

func newPipe() *pipe {
	p := &pipe{}
	p.more = sync.NewCond(&p.mu)
	return p
}

// Read waits until JavaScript has given something.
func (p *pipe) Read(b []byte) (int, error) {
	p.mu.Lock()
	for p.read == p.released && p.err == nil && !p.closed {
		p.more.Wait()
	}
	n := copy(b, p.data[:p.released-p.read])
	p.read += int64(n)
	p.data = p.data[n:]
	var ready func()
	var err error
	switch {
	case p.closed:
		n, err = 0, errors.New("web: read of a closed body")
	case n == 0 && len(b) > 0:
		err = p.err
	case len(p.data) == 0:
		ready, p.ready = p.ready, nil
	}
	p.mu.Unlock()
	if ready != nil {
		ready()
	}
	return n, err
}

// Close has the JavaScript stream canceled, unless it has ended.
func (p *pipe) Close() error {
	p.end(nil, true, "The reader of this body has left.")
	return nil
}

// end is called when either side is done. Those who wait learn of it.
func (p *pipe) end(err error, closed bool, reason string) {
	p.mu.Lock()
	p.closed = p.closed || closed
	if p.err == nil {
		p.err = err
	}
	ready, gone := p.ready, p.gone
	p.ready, p.gone = nil, nil
	p.more.Broadcast()
	p.mu.Unlock()
	if ready != nil {
		ready()
	}
	if gone != nil {
		gone(reason)
	}
}

// write returns how many bytes were written so far, and whether the writer is far enough ahead to wait.
func (p *pipe) write(data []byte) (written int64, full bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.err != nil {
		return 0, false
	}
	p.data = append(p.data, data...)
	return p.read + int64(len(p.data)), len(p.data) >= chunkSize
}

// release lets the reader have the first so many bytes.
func (p *pipe) release(written int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.released = max(p.released, written)
	p.more.Broadcast()
}

// wait has ready called when the reader has caught up.
func (p *pipe) wait(ready func()) {
	p.mu.Lock()
	waits := len(p.data) > 0 && !p.closed && p.err == nil
	if waits {
		p.ready = ready
	}
	p.mu.Unlock()
	if !waits {
		ready()
	}
}

// newBody returns to JavaScript a body, a function to write to it, and a promise for the reason if its reader leaves before the end.
func (a *API) newBody(engine.Value, []engine.Value) (engine.Value, error) {
	work, err := a.host.Begin(WorkResponse)
	if err != nil {
		return engine.Undefined(), err
	}
	p := newPipe()
	forget := context.AfterFunc(work.Context(), func() { p.end(errEnded, false, "") })
	closed, settle := a.promise()
	p.gone = func(reason string) {
		forget()
		work.Resume(func(ended error) {
			value := engine.Undefined()
			if reason != "" {
				value = a.vm.String(reason)
			}
			settle.unless(ended, value)
		})
	}
	write := a.vm.Function("write", 2, func(_ engine.Value, args []engine.Value) (engine.Value, error) { return a.writeBody(p, args) })
	return a.vm.Array(a.bodyValue(Body{Stream: p}), write, closed), nil
}

// writeBody takes a chunk; nothing: the end; an error's text as second argument: an end before the end.
func (a *API) writeBody(p *pipe, args []engine.Value) (engine.Value, error) {
	var end error
	data, ok := arg(args, 0).Data()
	if reason := arg(args, 1); !reason.IsUndefined() {
		data, end = nil, errors.New(reason.Text())
	} else if !ok {
		end = io.EOF
	}
	written, full := p.write(data)
	a.host.Emit(func(lost error) {
		if lost == nil {
			p.release(written)
		}
		if err := cmp.Or(lost, end); err != nil {
			p.end(err, false, "")
		}
	})
	if !full || len(data) == 0 {
		return engine.Undefined(), nil
	}
	work, err := a.host.Begin(WorkResponse)
	if err != nil {
		return engine.Undefined(), err
	}
	promise, settle := a.promise()
	p.wait(func() {
		work.Resume(func(ended error) { settle.unless(ended, engine.Undefined()) })
	})
	return promise, nil
}

// errEnded is what a reader sees when the program behind its body is gone.
var errEnded = errors.New("web: the object's activation has ended")
