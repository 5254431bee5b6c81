package store

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// socketEdit buffers a socket's sequence number during an Apply.
type socketEdit struct {
	open   bool
	number uint64
	dirty  bool
}

// changeSocket applies c. Changes that arrive after the socket has closed are ignored.
func (e *objectEdit) changeSocket(a *applier, c *record.SocketChange) error {
	s, err := e.socket(a, c.Socket)
	if err != nil {
		return err
	}
	if c.Op == record.SocketOpen {
		return e.openSocket(a, s, c)
	}
	if !s.open {
		return nil
	}
	switch c.Op {
	case record.SocketClosed:
		*s = socketEdit{}
		e.record.open--
		e.dirty = true
		for part := range partEnd {
			if err := a.out.Delete(a.socketKey(e.id, c.Socket, part), nil); err != nil {
				return err
			}
		}
		return nil
	case record.SocketAttach:
		return a.setOrDelete(a.socketKey(e.id, c.Socket, partAttachment), c.Attachment)
	case record.SocketSubscriptions:
		return a.setOrDelete(a.socketKey(e.id, c.Socket, partSubscriptions), c.Attachment)
	case record.SocketSuspected:
		return a.setOrDelete(a.socketKey(e.id, c.Socket, partSuspected), c.Attachment)
	case record.SocketMessage:
		if c.Number > s.number {
			s.number, s.dirty = c.Number, true
		}
		return nil
	case record.SocketSession:
		s.number, s.dirty = c.Number, true
		key := a.socketKey(e.id, c.Socket, partSession)
		if c.Session == (record.Session{}) && c.Conn == c.Socket {
			return a.out.Delete(key, nil) // the default state is not stored
		}
		a.value = appendSession(a.value[:0], c.Session, c.Conn)
		return a.out.Set(key, a.value, nil)
	case record.SocketIdentity:
		a.value = record.AppendIdentity(a.value[:0], c.Identity)
		return a.out.Set(a.socketKey(e.id, c.Socket, partIdentity), a.value, nil)
	default:
		return fmt.Errorf("%w: socket op %d", record.ErrBadBatch, c.Op)
	}
}

func (a *applier) setOrDelete(key, value []byte) error {
	if value == nil {
		return a.out.Delete(key, nil)
	}
	return a.out.Set(key, value, nil)
}

func (e *objectEdit) socket(a *applier, id actor.SocketID) (*socketEdit, error) {
	if s := e.sockets[id]; s != nil {
		return s, nil
	}
	s := new(socketEdit)
	data, closer, err := a.store.db.Get(a.socketKey(e.id, id, partNumber))
	if err == nil {
		s.open = true
		s.number, err = decodeNumber(data)
		err = errors.Join(err, closer.Close())
	} else if errors.Is(err, pebble.ErrNotFound) {
		err = nil
	}
	if e.sockets == nil {
		e.sockets = make(map[actor.SocketID]*socketEdit)
	}
	e.sockets[id] = s
	return s, err
}

// openSocket creates a socket's record, replacing any with the same ID.
func (e *objectEdit) openSocket(a *applier, s *socketEdit, c *record.SocketChange) error {
	if !s.open {
		e.record.open++
	}
	e.record.accepted++
	e.dirty = true
	*s = socketEdit{open: true, dirty: true}
	rec := Socket{Tags: c.Tags, Protocol: c.Protocol, Sequence: e.record.accepted}
	a.value = appendSocket(a.value[:0], &rec)
	if err := a.out.Set(a.socketKey(e.id, c.Socket, partRecord), a.value, nil); err != nil {
		return err
	}
	for _, part := range []byte{partAttachment, partSession, partIdentity, partSubscriptions, partSuspected} {
		if err := a.out.Delete(a.socketKey(e.id, c.Socket, part), nil); err != nil {
			return err
		}
	}
	return nil
}

// flushSockets writes changed sequence numbers. The keys are distinct, so map order does not
// matter.
func (e *objectEdit) flushSockets(a *applier) error {
	for id, s := range e.sockets {
		if !s.open || !s.dirty {
			continue
		}
		a.value = appendNumber(a.value[:0], s.number)
		if err := a.out.Set(a.socketKey(e.id, id, partNumber), a.value, nil); err != nil {
			return err
		}
	}
	return nil
}

// Recovered ends what depended on writes that a shard may have lost: it detaches every socket from its
// connection and session, deletes the retained frames, and ends the epoch of every channel. Clients would otherwise
// resume with message numbers and offsets that the objects use again.
// Each object gets its close events when it is next activated.
//
// Recovered must not run concurrently with Apply. It is idempotent, and durable after the next Sync.
func (s *Store) Recovered(shard uint32) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.refs.Done()
	out := s.db.NewBatch()
	var conns uint64
	err := s.scanShard(shard, []byte{kindSocket}, nil, func(key, _ []byte) (bool, error) {
		if len(key) != socketKeyBytes || key[socketKeyBytes-1] != partNumber {
			return true, nil
		}
		conns++
		session := append(slices.Clone(key[:socketKeyBytes-1]), partSession)
		return true, out.Set(session, appendSession(nil, record.Session{}, record.DetachedConn(conns)), nil)
	})
	if err == nil {
		err = s.scanShard(shard, []byte{kindOutbox}, nil, func(key, _ []byte) (bool, error) { return true, out.Delete(key, nil) })
	}
	if c, ok := s.stored(shard); ok && err == nil {
		err = s.dropEpochs(c, out)
	}
	if err == nil {
		err = out.Commit(pebble.NoSync)
	}
	if err := errors.Join(err, out.Close()); err != nil {
		return s.wrapError(fmt.Sprintf("detach the sockets of shard %d", shard), err)
	}
	return nil
}
