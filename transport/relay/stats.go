package relay

// Stats describes a relay's current state. The fields are not read atomically.
type Stats struct {
	OutboundStreams      int // from local gateways
	SocketsAwaitingOwner int // connected sockets without a route
	OwnerLinks           int // links to owners on other nodes
	GatewayLinks         int // links from gateways on other nodes
	QueuedBytes          int // in the send queues of all links
	InFlightBytes        int // messages that remote objects have not acknowledged
	InboundStreams       int // to local objects
}

// Stats returns the current statistics. Its cost is linear in the number of streams.
func (rl *Relay) Stats() (s Stats) {
	for _, st := range rl.streams.all() {
		s.OutboundStreams++
		s.SocketsAwaitingOwner += st.awaitingOwner()
	}
	s.InboundStreams = rl.local.receiver.streamCount()
	rl.links.addStats(&s)
	rl.mu.Lock()
	defer rl.mu.Unlock()
	for l := range rl.inbound {
		if !l.Broken() {
			s.GatewayLinks++
			s.InboundStreams += l.receiver.streamCount()
			s.QueuedBytes += l.Queue.Size()
		}
	}
	return s
}
