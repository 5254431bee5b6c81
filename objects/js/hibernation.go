package js

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

func socketFunctions() map[string]objectHostFunction {
	return map[string]objectHostFunction{
		"acceptWebSocket": acceptWebSocket, "getWebSockets": getWebSockets, "getTags": getTags, "getIdentity": getIdentity,
		"setAutoResponse": setAutoResponse, "getAutoResponse": getAutoResponse, "getAutoResponseTime": getAutoResponseTime,
	}
}

func acceptWebSocket(o *object, args arguments) (engine.Value, error) {
	behind, _ := o.vm.web.SocketOf(args.at(0))
	s, err := serverOf(behind)
	if err != nil {
		return engine.Undefined(), err
	}
	tags, err := texts(args.at(1))
	if err != nil {
		return engine.Undefined(), err
	}
	if len(tags) > actor.MaxTags {
		return engine.Undefined(), &engine.Error{
			Name: "Error", Message: fmt.Sprintf("a Hibernatable WebSocket cannot have more than %d tags", actor.MaxTags),
		}
	}
	for _, tag := range tags {
		if len(tag) > actor.MaxTagBytes {
			return engine.Undefined(), &engine.Error{
				Name: "Error", Message: fmt.Sprintf("%q is longer than the max tag length (%d characters).", tag, actor.MaxTagBytes),
			}
		}
	}
	if end, _ := behind.(*pairEnd); end == nil || end.used() || end.peer.used() {
		return engine.Undefined(), &engine.Error{
			Name: "Error", Message: "Cannot call `acceptWebSocket()` if the WebSocket was already accepted via `accept()`",
		}
	}
	s.accept(o, args.at(0))
	s.hibernates, s.tags = true, tags
	return engine.Undefined(), nil
}

func (o *object) unwrapSocket(value engine.Value) (*socket, error) {
	behind, _ := o.vm.web.SocketOf(value)
	return serverOf(behind)
}

func serverOf(behind web.Socket) (*socket, error) {
	switch s := behind.(type) {
	case *socket:
		return s, nil
	case *pairEnd:
		return s.server, nil
	}
	return nil, engine.TypeError("This is not the server's end of a WebSocketPair.")
}

// getWebSockets returns the hibernatable sockets, including those that are closing. As in workerd, the
// newest comes first without a tag, and last with one.
func getWebSockets(o *object, args arguments) (engine.Value, error) {
	tag, tagged := "", !args.at(0).IsUndefined()
	if tagged {
		tag = args.at(0).Text()
	}
	open, err := o.state.Sockets(o.vm.turn.ctx, tag)
	if err != nil {
		return engine.Undefined(), err
	}
	sockets := make([]*socket, len(open))
	for i, live := range open {
		if sockets[i], err = o.socketOf(o.vm.turn.ctx, live); err != nil {
			return engine.Undefined(), err
		}
	}
	slices.Reverse(sockets)
	if len(o.sockets.closing) > 0 {
		sockets = slices.AppendSeq(sockets, maps.Keys(o.sockets.closing))
		slices.SortFunc(sockets, func(a, b *socket) int { return cmp.Compare(a.order(), b.order()) })
	}
	found := make([]engine.Value, 0, len(sockets))
	for _, s := range append(sockets, o.sockets.connecting...) {
		if s.hibernates && (!tagged || slices.Contains(s.tags, tag)) {
			found = append(found, s.value.Dup())
		}
	}
	if !tagged {
		slices.Reverse(found)
	}
	return o.vm.js.Array(found...), nil
}

// order returns the position of a connected socket among those of its object.
func (s *socket) order() uint64 {
	return s.live.(*host.Socket).Order() //nolint:errcheck,forcetypeassert // the only implementation
}

func getTags(o *object, args arguments) (engine.Value, error) {
	s, err := o.unwrapSocket(args.at(0))
	if err != nil {
		return engine.Undefined(), err
	}
	if !s.hibernates {
		return engine.Undefined(), &engine.Error{
			Name: "Error", Message: "you must call 'acceptWebSocket()' before attempting to access the tags of a WebSocket.",
		}
	}
	items := make([]engine.Value, len(s.tags))
	for i, tag := range s.tags {
		items[i] = o.vm.js.String(tag)
	}
	return o.vm.js.Array(items...), nil
}

func setAutoResponse(o *object, args arguments) (engine.Value, error) {
	if args.at(0).IsUndefined() {
		return engine.Undefined(), o.state.SetAutoReply(o.vm.turn.ctx, nil)
	}
	request, reply := args.at(0).Text(), args.at(1).Text()
	for what, text := range map[string]string{"Request": request, "Response": reply} {
		if len(text) > actor.MaxAutoReplyBytes {
			return engine.Undefined(), engine.RangeError("%s cannot be larger than %d bytes. A %s of size %d was provided.",
				what, actor.MaxAutoReplyBytes, what, len(text))
		}
	}
	return engine.Undefined(), o.state.SetAutoReply(o.vm.turn.ctx, &actor.AutoReply{Request: request, Reply: reply})
}

func getAutoResponse(o *object, _ arguments) (engine.Value, error) {
	reply, err := o.state.AutoReply(o.vm.turn.ctx)
	if err != nil || reply == nil {
		return engine.Null(), err
	}
	return o.vm.js.Array(o.vm.js.String(reply.Request), o.vm.js.String(reply.Reply)), nil
}

func getAutoResponseTime(o *object, args arguments) (engine.Value, error) {
	s, err := o.unwrapSocket(args.at(0))
	if err != nil {
		return engine.Undefined(), err
	}
	if live, ok := s.live.(*host.Socket); ok {
		if at, ok := live.LastAutoReply(); ok {
			return milliseconds(at), nil
		}
	}
	return engine.Null(), nil
}
