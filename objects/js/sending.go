package js

import (
	"bytes"

	"github.com/holdfast-dev/holdfast/actor"
)

// sending is a message that a turn has sent to one socket after the other, as programs do to tell
// all. It leaves as one frame for each gateway, before anything that the turn does next.
type sending struct {
	message actor.Message
	to      []*actor.Socket
	scope   *scope // of the sender
	round   int    // of the sockets that get this message
}

func (s *sending) add(to *socket, message actor.Message) error {
	again := to.round == s.round // it may not get the same message once for twice
	if len(s.to) > 0 && (again || s.scope != to.vm.turn.scope || s.message.Kind != message.Kind || !bytes.Equal(s.message.Data, message.Data)) {
		if err := s.flush(to.owner); err != nil {
			return err
		}
	}
	if len(s.to) == 0 {
		s.message, s.scope = message, to.vm.turn.scope
		s.round++
	}
	s.to, to.round = append(s.to, to.live), s.round
	return nil
}

// flush sends what was gathered.
func (s *sending) flush(o *object) error {
	if len(s.to) == 0 {
		return nil
	}
	to := s.to
	t := o.vm.turn
	defer t.enter(t.scope)
	t.enter(s.scope)
	s.to, s.scope = nil, nil
	return hostError(o.state.Broadcast(o.vm.turn.ctx, s.message, actor.BroadcastOptions{Only: to}))
}
