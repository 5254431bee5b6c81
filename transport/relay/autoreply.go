package relay

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// autoReplied sends the notice of an automatic reply to the owner, and keeps it for later owners.
func (rl *Relay) autoReplied(id wire.StreamID, socket actor.SocketID, notice actor.Message) {
	var to ownerRoute
	rl.streams.with(id, nil, func(st *gatewayStream) {
		if s := st.sockets[socket]; s != nil {
			s.autoReply, to = notice.Data, st.route
		}
	})
	if to != nil {
		to.message(id, socket, record.AutoReplyNumber, notice)
	}
}

// resendAutoReplies sends each socket's latest notice on a new route.
func (st *gatewayStream) resendAutoReplies(to ownerRoute) {
	notices := make(map[actor.SocketID][]byte)
	st.mu.Lock()
	for id, s := range st.sockets {
		if s.autoReply != nil {
			notices[id] = s.autoReply
		}
	}
	st.mu.Unlock()
	for socket, data := range notices {
		to.message(st.id, socket, record.AutoReplyNumber, actor.Message{Kind: actor.Binary, Data: data})
	}
}
