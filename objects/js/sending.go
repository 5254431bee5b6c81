package js

import (
	"bytes"

	"github.com/holdfast-dev/holdfast/actor"
)

// sendBuffer coalesces consecutive sends of the same message, as in a broadcast loop, into one
// frame per gateway. It is flushed before the turn's next output.
type sendBuffer struct {
	message actor.Message
	to      []*actor.Socket
	scope   *continuationScope // of the sender
	round   int                // marks the sockets that are already in to
}

func (s *sendBuffer) add(to *socket, message actor.Message) error {
	again := to.round == s.round // a repeated send must not be merged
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

// flush sends the buffered message.
func (s *sendBuffer) flush(o *object) error {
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
