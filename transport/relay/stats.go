package relay

// Stats describes a relay's current state. The fields are not read atomically.
type Stats struct {
	Rooms         int // from local gateways
	ParkedSockets int // connected sockets without a route
	OwnerLinks    int // links to owners on other nodes
	GatewayLinks  int // links from gateways on other nodes
	QueuedBytes   int // in the send queues of all links
	UnderWayBytes int // messages that remote objects have not acknowledged
	Streams       int // to local objects
}

// Stats returns the current statistics. Its cost is linear in the number of streams.
func (rl *Relay) Stats() (s Stats) {
	for _, r := range rl.rooms.all() {
		s.Rooms++
		s.ParkedSockets += r.parked()
	}
	s.Streams = rl.local.intake.known()
	rl.links.count(&s)
	rl.mu.Lock()
	defer rl.mu.Unlock()
	for l := range rl.inbound {
		if !l.Broken() {
			s.GatewayLinks++
			s.Streams += l.intake.known()
			s.QueuedBytes += l.Queue.Size()
		}
	}
	return s
}
