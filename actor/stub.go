package actor

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Namespace holds the objects of one class, as another object reaches them.
type Namespace struct {
	act *activation
	ids record.IDSource
}

// Namespace returns the namespace of a class. The error is ErrUnknownClass.
func (s *State) Namespace(class string) (*Namespace, error) {
	ids, ok := s.act.host.IDs(class)
	if !ok {
		return nil, fmt.Errorf("%w: %q", ErrUnknownClass, class)
	}
	return &Namespace{act: s.act, ids: ids}, nil
}

// Named returns a stub of the object with that name. It reaches nothing yet.
func (n *Namespace) Named(name string) (*Stub, error) {
	id, err := n.ids.Named(name)
	if err != nil {
		return nil, err
	}
	return n.stub(record.Target{Class: n.ids.IDName(), ID: id, Name: name}), nil
}

// ByID returns a stub of the object with that ID, 64 hex digits. The error is ErrBadID.
func (n *Namespace) ByID(id string) (*Stub, error) {
	parsed, err := n.ids.Parse(id)
	if err != nil {
		return nil, err
	}
	return n.stub(record.Target{Class: n.ids.IDName(), ID: parsed}), nil
}

// Unique returns a stub of an object that never was.
func (n *Namespace) Unique() *Stub {
	return n.stub(record.Target{Class: n.ids.IDName(), ID: n.ids.Unique()})
}

func (n *Namespace) stub(target record.Target) *Stub {
	return &Stub{act: n.act, target: target, sequence: n.act.host.turns.NewSequence()}
}

// Stub reaches another object, wherever it is. It belongs to the activation
// that made it. Its calls are admitted in the order in which they were started;
// there is no order between stubs.
type Stub struct {
	act      *activation
	target   record.Target
	sequence *callorder.Sequence
}

// ID returns the ID of the object.
func (s *Stub) ID() record.ID { return s.target.ID }

// Do starts a call and waits for its response: Start, then Call.Response.
func (s *Stub) Do(ctx context.Context, r *http.Request) (*http.Response, error) {
	call, err := s.Start(ctx, r)
	if err != nil {
		return nil, err
	}
	return call.Response(ctx)
}

// Start starts a call. It is not a yield point: if the handler has written, the call leaves
// when the writes up to the next yield point have committed. The URL's host means nothing; path, query, header and body reach
// the object. A body whose length is known, up to 1 MiB, is read now; another one
// is read while the object reads it, on another goroutine.
func (s *Stub) Start(ctx context.Context, r *http.Request) (*Call, error) {
	return s.start(ctx, r, record.SocketID{})
}

func (s *Stub) start(ctx context.Context, r *http.Request, socket record.SocketID) (*Call, error) {
	whole, pump, err := callBody(r)
	if err != nil {
		return nil, err
	}
	inner := r.Clone(context.Background())
	inner.RequestURI, inner.GetBody = r.URL.RequestURI(), nil
	CleanCallHeader(inner.Header, r.Context())
	DropReservedHeaders(inner.Trailer)
	if inner.Host == "" {
		inner.Host = r.URL.Host
	}
	c := &Call{
		act: s.act, target: s.target, sequence: s.sequence, socket: socket, request: inner, whole: whole, pump: pump,
		answer: newAnswer(),
	}
	err = s.act.emit(ctx, true, c.send)
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func callBody(r *http.Request) (whole []byte, pump *bodyPump, err error) {
	switch {
	case r.Body == nil || r.Body == http.NoBody:
		return nil, nil, nil
	case r.GetBody != nil && r.ContentLength >= 0 && r.ContentLength <= bodyBytes:
		whole, err = io.ReadAll(r.Body)
		return whole, nil, err
	default:
		return nil, startPump(r.Body, nil), nil
	}
}
