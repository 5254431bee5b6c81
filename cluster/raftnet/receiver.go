package raftnet

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// rpcReceiver delivers incoming requests to Raft. It adds the rules on which leases depend: when a
// replica may vote, which transfers are valid, and when a heartbeat may bypass Raft's main loop.
type receiver struct {
	// Fixed after newReceiver.
	cfg      *Config
	silent   func() bool // see Config.Stalled
	state    *atomic.Pointer[hooks]
	opened   time.Duration // lease clock reading
	consumer chan raft.RPC // unbuffered, so a completed send means that processing has begun
	closed   chan struct{}
	pledge   *pledge

	inbox   inbox
	handler atomic.Pointer[func(raft.RPC)] // Raft's heartbeat fast path
	tickets tickets

	// changing is held while Raft processes a request that may change its term or leader. It
	// disables the heartbeat fast path.
	changing sync.RWMutex
	// active is the request from the current leader that the main loop is processing, or nil.
	inside atomic.Pointer[processing]
	// transferTerm is the only term in which this replica may set the leadership transfer flag.
	elected atomic.Uint64
}

func newReceiver(cfg *Config, who identity, state *atomic.Pointer[hooks]) *receiver {
	r := &receiver{
		cfg: cfg, silent: func() bool { return cfg.Silent(who.group) }, state: state, opened: cfg.Clock(),
		consumer: make(chan raft.RPC), closed: make(chan struct{}), pledge: newPledge(who.group, who.id, cfg.Timeout),
	}
	r.inbox.process = r.process
	return r
}

// Consumer implements raft.Transport.
func (r *receiver) Consumer() <-chan raft.RPC { return r.consumer }

// SetHeartbeatHandler implements raft.Transport.
func (r *receiver) SetHeartbeatHandler(handler func(raft.RPC)) { r.handler.Store(&handler) }

// close rejects further requests and waits for the inbox to drain. It must be called only once.
func (r *receiver) close() {
	close(r.closed)
	r.inbox.close()
}

// process passes a request to Raft and waits for the response.
func (r *receiver) process(in *inbound) wire.Answer {
	switch in.message.Kind {
	case wire.MessageVote, wire.MessagePreVote:
		return r.processVote(in)
	case wire.MessageTimeoutNow:
		return r.processTimeoutNow(in)
	default:
		return r.processAppend(in)
	}
}

// processAppend keeps the fast path open for the current leader's heartbeats, so that a slow append
// or snapshot does not cause an election.
func (r *receiver) processAppend(in *inbound) wire.Answer {
	same := r.follows(raft.ServerID(in.sender), in.message.Term)
	if !same {
		r.changing.Lock()
		defer r.changing.Unlock()
	}
	return r.deliver(in, nil, same)
}

// processVote rejects vote requests in three cases that Raft does not cover:
//   - for one heartbeat timeout after startup, because a leader may still hold a lease from before;
//   - without a configuration, because an empty replica would vote for any candidate;
//   - while stalled, because the new leader would depend on a replica that cannot write.
func (r *receiver) processVote(in *inbound) wire.Answer {
	cfg := r.cfg
	if cfg.Clock()-r.opened < cfg.Timeout && !cfg.Faults.Has(fault.VoteAtOnce) {
		return wire.Answer{Refused: wire.RefusedYoung}
	}
	hooks := r.state.Load()
	if len(hooks.configuration().Servers) == 0 && !cfg.Faults.Has(fault.VoteEmpty) {
		return wire.Answer{Refused: wire.RefusedEmpty}
	}
	if r.silent() {
		return wire.Answer{Refused: wire.RefusedSilent}
	}
	r.changing.Lock()
	defer r.changing.Unlock()
	candidate := raft.ServerID(in.sender)
	if in.message.Kind == wire.MessagePreVote && !r.pledge.open(candidate, logEnd{in.message.At, in.message.Index}) {
		return wire.Answer{Term: hooks.term()}
	}
	answer := r.deliver(in, nil, false)
	if r.silent() {
		return wire.Answer{Refused: wire.RefusedSilent}
	}
	switch {
	case answer.OK && in.message.Kind == wire.MessagePreVote:
		r.pledge.promise(candidate)
	case answer.OK:
		r.pledge.voted(candidate)
	}
	return answer
}

// processTimeoutNow starts an election if the current leader presents a valid ticket and the main
// loop accepts the request before the ticket expires. If the term changes at the last moment,
// transferTerm makes it an ordinary election.
func (r *receiver) processTimeoutNow(in *inbound) wire.Answer {
	r.changing.Lock()
	defer r.changing.Unlock()
	leader, term := raft.ServerID(in.sender), in.message.Term
	left := r.tickets.take(in.message.Ticket, term, leader, r.cfg.Clock())
	if left <= 0 || !r.follows(leader, term) {
		return wire.Answer{Refused: wire.RefusedTicket}
	}
	r.elected.Store(term + 1)
	timer := time.NewTimer(left)
	defer timer.Stop()
	return r.deliver(in, timer.C, false)
}

// issueTicket responds to a leader that wants to transfer leadership to this replica.
func (r *receiver) giveTicket(m *wire.Message, sender []byte) wire.Answer {
	leader := raft.ServerID(sender)
	if r.silent() {
		return wire.Answer{Refused: wire.RefusedSilent}
	}
	if r.cfg.Declines() || !r.follows(leader, m.Term) {
		return wire.Answer{Refused: wire.RefusedTicket}
	}
	return wire.Answer{OK: true, Term: m.Term, Number: r.tickets.give(m.Term, leader, r.cfg.Clock())}
}

// follows reports whether the replica is a follower of that leader in that term.
func (r *receiver) follows(leader raft.ServerID, term uint64) bool {
	hooks := r.state.Load()
	return hooks.state() == raft.Follower && hooks.term() == term && hooks.leader() == leader
}

// deliver passes a request to Raft's main loop, unless late fires first.
func (r *receiver) deliver(in *inbound, late <-chan time.Time, passable bool) wire.Answer {
	response := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: in.message.Request(in.sender), Reader: in.reader, RespChan: response}
	select {
	case r.consumer <- rpc:
	case <-late:
		return wire.Answer{Refused: wire.RefusedTicket}
	case <-r.closed:
		return wire.Answer{Refused: wire.RefusedReplica}
	}
	work := &processing{ask: make(chan chan bool), over: make(chan struct{})}
	if in.message.Kind == wire.MessageAppend {
		work.stalledAt = time.Now().Add(stalledAppendTimeouts * r.cfg.Timeout)
	}
	defer close(work.over)
	if passable {
		r.inside.Store(work)
		defer r.inside.Store(nil)
	}
	for {
		select {
		case got := <-response:
			return wire.AnswerOf(got)
		case answer := <-work.ask:
			select {
			case got := <-response:
				answer <- false
				return wire.AnswerOf(got)
			default:
				answer <- true
			}
		case <-r.closed:
			return wire.Answer{Refused: wire.RefusedReplica}
		}
	}
}

// fastHeartbeat processes a heartbeat on the caller's goroutine, so that disk writes cannot delay
// it. If it returns false, the caller must queue the heartbeat in the inbox.
//
// Raft does not synchronize this path with its main loop. A replica that is becoming a candidate or
// voting could have its term set back, or extend a lease that it will not honor. The fast path
// therefore requires that:
//   - the replica follows the sender in this term;
//   - no request that could change the term or leader is being processed; and
//   - the main loop cannot time out, because it heard from the leader within half a timeout or is
//     busy with the leader's request.
//
// If these conditions do not hold throughout, the heartbeat is rejected so that no lease relies on
// it.
func (r *receiver) passHeartbeat(request *raft.AppendEntriesRequest, response chan raft.RPCResponse) (wire.Answer, bool) {
	hooks, handler := r.state.Load(), r.handler.Load()
	if handler == nil || !r.changing.TryRLock() {
		return wire.Answer{}, false
	}
	defer r.changing.RUnlock()
	start := time.Now()
	half := r.cfg.Timeout / 2
	quiet := start.Sub(hooks.lastContact()) < half
	inside := r.inside.Load()
	if inside != nil && !inside.stalledAt.IsZero() && start.After(inside.stalledAt) {
		return wire.Answer{Refused: wire.RefusedSilent}, true
	}
	busy := !quiet && inside != nil && inside.goesOn()
	if !quiet && !busy || !r.follows(raft.ServerID(request.ID), request.Term) {
		return wire.Answer{}, false
	}
	(*handler)(raft.RPC{Command: request, RespChan: response})
	select {
	case got := <-response:
		if quiet && time.Since(start) < half || busy && inside.goesOn() {
			return wire.AnswerOf(got), true
		}
		return wire.Answer{Refused: wire.RefusedBusy}, true
	default: // the library does not respond when it is shutting down
		return wire.Answer{Refused: wire.RefusedReplica}, true
	}
}

// stalledAppendTimeouts is how many heartbeat timeouts a follower may spend on one append before it
// rejects heartbeats. A leader that needs this follower for its quorum then steps down, instead of
// leading indefinitely without being able to commit.
const stalledAppendTimeouts = 20

// activeRequest is a request that Raft's main loop is processing.
type processing struct {
	ask  chan chan bool // asks the inbox worker whether the response is still outstanding
	over chan struct{}  // closed when the request is complete

	stalledAt time.Time // zero for a snapshot, whose duration depends on its size
}

// running reports whether the main loop is still processing the request. Only the inbox worker can
// tell, because it is the goroutine that receives the response.
func (p *processing) goesOn() bool {
	answer := make(chan bool, 1)
	select {
	case p.ask <- answer:
		return <-answer
	case <-p.over:
		return false
	}
}
