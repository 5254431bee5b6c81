package web

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// bodyPipe is a streamed body that JavaScript writes and Go reads. Once chunkSize bytes are
// buffered, the writer waits for the reader. The data may depend on uncommitted writes, so the
// reader sees only the bytes that the output gate has released.
type bodyPipe struct {
	mu       sync.Mutex
	more     *sync.Cond
	data     []byte
	read     int64  // stream offset of data[0]
	released int64  // stream offset up to which the reader may read
	err      error  // what Read returns once all released bytes are read; io.EOF on success
	closed   bool   // the reader has called Close
	ready    func() // wakes the writer; nil unless it is waiting
	onEnd    func(reason string)
}

func newBodyPipe() *bodyPipe {
	p := &bodyPipe{}
	p.more = sync.NewCond(&p.mu)
	return p
}

// Read blocks until data is released or the stream ends.
func (p *bodyPipe) Read(b []byte) (int, error) {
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

// Close cancels the JavaScript stream unless it has already ended.
func (p *bodyPipe) Close() error {
	p.end(nil, true, "The reader of this body has disconnected.")
	return nil
}

// end finishes the pipe and wakes all waiters. Both the reader and the writer can call it.
func (p *bodyPipe) end(err error, closed bool, reason string) {
	p.mu.Lock()
	p.closed = p.closed || closed
	if p.err == nil {
		p.err = err
	}
	ready, onEnd := p.ready, p.onEnd
	p.ready, p.onEnd = nil, nil
	p.more.Broadcast()
	p.mu.Unlock()
	if ready != nil {
		ready()
	}
	if onEnd != nil {
		onEnd(reason)
	}
}

// write buffers data. It returns the new end offset and whether the writer should wait.
func (p *bodyPipe) write(data []byte) (written int64, full bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.err != nil {
		return 0, false
	}
	p.data = append(p.data, data...)
	return p.read + int64(len(p.data)), len(p.data) >= chunkSize
}

// release lets the reader read up to the given stream offset.
func (p *bodyPipe) release(written int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.released = max(p.released, written)
	p.more.Broadcast()
}

// wait calls ready once the buffer is empty or the pipe has ended.
func (p *bodyPipe) wait(ready func()) {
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

// newBody returns a body handle, a write function, and a promise that resolves when the pipe ends.
// The promise's value is a message if the reader closed the pipe early.
func (a *API) newBody(engine.Value, []engine.Value) (engine.Value, error) {
	work, err := a.host.Begin()
	if err != nil {
		return engine.Undefined(), err
	}
	p := newBodyPipe()
	unregister := context.AfterFunc(work.Context(), func() { p.end(errEnded, false, "") })
	closed, resolver := a.vm.Promise()
	p.onEnd = func(reason string) {
		unregister()
		work.Resume(func(ended error) {
			value := engine.Undefined()
			if reason != "" {
				value = a.vm.String(reason)
			}
			resolveUnless(ended, resolver, value)
		})
	}
	write := a.vm.Function("write", 2, func(_ engine.Value, args []engine.Value) (engine.Value, error) { return a.writeBody(p, args) })
	return a.vm.Array(a.bodyHandle(Body{Stream: p}), write, closed), nil
}

// writeBody implements the pipe's write function. write(chunk) appends data, write() ends the body,
// and write(undefined, message) ends it with an error.
func (a *API) writeBody(p *bodyPipe, args []engine.Value) (engine.Value, error) {
	var end error
	data, ok := arg(args, 0).Data()
	if reason := arg(args, 1); !reason.IsUndefined() {
		data, end = nil, errors.New(reason.Text())
	} else if !ok {
		end = io.EOF
	}
	written, full := p.write(data)
	a.host.AfterCommit(func(commitErr error) {
		if commitErr == nil {
			p.release(written)
		}
		if err := cmp.Or(commitErr, end); err != nil {
			p.end(err, false, "")
		}
	})
	if !full || len(data) == 0 {
		return engine.Undefined(), nil
	}
	work, err := a.host.Begin()
	if err != nil {
		return engine.Undefined(), err
	}
	promise, resolver := a.vm.Promise()
	p.wait(func() {
		work.Resume(func(ended error) { resolveUnless(ended, resolver, engine.Undefined()) })
	})
	return promise, nil
}

// errEnded is returned to the reader of a body whose object was deactivated.
var errEnded = errors.New("web: the object's activation has ended")
