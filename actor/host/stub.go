package host

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// Namespace implements actor.Namespace.
type Namespace struct {
	act *activation
	ids record.IDSource
}

// Namespace implements actor.State.
func (s *State) Namespace(class string) (actor.Namespace, error) {
	ids, ok := s.act.host.IDs(class)
	if !ok {
		return nil, fmt.Errorf("%w: %q", actor.ErrUnknownClass, class)
	}
	return &Namespace{act: s.act, ids: ids}, nil
}

// Named implements actor.Namespace.
func (n *Namespace) Named(name string) (actor.Stub, error) {
	id, err := n.ids.Named(name)
	if err != nil {
		return nil, err
	}
	return n.stub(record.Target{Class: n.ids.IDName(), ID: id, Name: name}), nil
}

// ByID implements actor.Namespace.
func (n *Namespace) ByID(id string) (actor.Stub, error) {
	parsed, err := n.ids.Parse(id)
	if err != nil {
		return nil, err
	}
	return n.stub(record.Target{Class: n.ids.IDName(), ID: parsed}), nil
}

// Unique implements actor.Namespace.
func (n *Namespace) Unique() actor.Stub {
	return n.stub(record.Target{Class: n.ids.IDName(), ID: n.ids.Unique()})
}

func (n *Namespace) stub(target record.Target) *Stub {
	return &Stub{act: n.act, target: target, sequence: n.act.host.callOrder.NewSequence()}
}

// Stub implements actor.Stub.
type Stub struct {
	act      *activation
	target   record.Target
	sequence *callorder.Sequence
}

// ID implements actor.Stub.
func (s *Stub) ID() actor.ID { return s.target.ID }

// Do implements actor.Stub.
func (s *Stub) Do(ctx context.Context, r *http.Request) (*http.Response, error) {
	call, err := s.Start(ctx, r)
	if err != nil {
		return nil, err
	}
	return call.Response(ctx)
}

// Start implements actor.Stub.
func (s *Stub) Start(ctx context.Context, r *http.Request) (actor.Call, error) {
	call, err := s.start(ctx, r, actor.SocketID{})
	if err != nil {
		return nil, err
	}
	return call, nil
}

func (s *Stub) start(ctx context.Context, r *http.Request, socket actor.SocketID) (*Call, error) {
	whole, pump, err := callBody(r)
	if err != nil {
		return nil, err
	}
	inner := r.Clone(context.Background())
	inner.RequestURI, inner.GetBody = r.URL.RequestURI(), nil
	requestmeta.CleanCallHeader(inner.Header, r.Context())
	requestmeta.DropReservedHeaders(inner.Trailer)
	if inner.Host == "" {
		inner.Host = r.URL.Host
	}
	c := &Call{
		act: s.act, target: s.target, sequence: s.sequence, socket: socket, request: inner, whole: whole, pump: pump,
		pipe: newResponsePipe(),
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
	case r.GetBody != nil && r.ContentLength >= 0 && r.ContentLength <= maxBufferedBody:
		whole, err = io.ReadAll(r.Body)
		return whole, nil, err
	default:
		return nil, startPump(r.Body, nil), nil
	}
}
