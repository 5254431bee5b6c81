package raftnet

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// receiver hands what other replicas ask of this one to the library, and keeps the rules
// that the library does not know: when a replica may vote, what a hand-over needs, and which
// heartbeats pass the main loop by.
type receiver struct {
	// Fixed after newReceiver.
	cfg      *Config
	silent   func() bool // see Config.Silent
	state    *atomic.Pointer[hooks]
	opened   time.Duration // by the clock of leases
	consumer chan raft.RPC // unbuffered: what was received is being processed
	closed   chan struct{} // closed by close
	pledge   *pledge

	inbox   inbox
	handler atomic.Pointer[func(raft.RPC)] // of heartbeats
	tickets tickets

	// changing is held while the library processes what may change its term or its
	// leader; heartbeats then do not pass it by.
	changing sync.RWMutex
	// inside is an append or a snapshot of the present leader that the library's
	// main loop is processing; nil: none.
	inside atomic.Pointer[processing]
	// elected is the only term for which this replica may ask for votes in the name
	// of a leader who hands over.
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

// close refuses what comes from now on, and returns when nothing waits for the library. It
// is called once.
func (r *receiver) close() {
	close(r.closed)
	r.inbox.close()
}

// process hands a request to the library and waits for its answer.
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

// processAppend lets heartbeats of the same leader pass by while the library is
// busy with the append or the snapshot: that can take long, and the leader must
// not be taken for dead meanwhile.
func (r *receiver) processAppend(in *inbound) wire.Answer {
	same := r.follows(raft.ServerID(in.sender), in.message.Term)
	if !same {
		r.changing.Lock()
		defer r.changing.Unlock()
	}
	return r.deliver(in, nil, same)
}

// processVote grants nothing that this replica cannot know. A leader of whom it
// does not know after its start may hold a lease for one more heartbeat time-out.
// A replica without a Configuration would elect anybody. And one whose disk is
// stalled must not make itself needed.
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

// processTimeoutNow makes this replica stand for election without delay if its
// leader asks for it with a valid ticket. The main loop must take the request
// before the ticket is too old. Should the replica have changed its term at the
// last moment all the same, it asks for votes without the leader's name: see elected.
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

// giveTicket answers a leader that wants to hand over to this replica.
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

// deliver hands the request to the library's main loop, unless late comes first.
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

// passHeartbeat processes a heartbeat on the caller's goroutine, next to the
// library's main loop, so that no disk delays it. With false it has to take its
// turn in the inbox.
//
// The library allows this at any time, but does not synchronise it with its main
// loop. A replica that is just becoming a candidate, or that is voting, could have
// its term set back or promise the leader what it does not keep. So it is done only while the
// main loop cannot do such a thing: the replica follows this very leader, nothing that could
// change that is being processed, and the main loop cannot find the leader silent,
// either because it heard from it within half of the time-out or because it is
// busy with something from it. If that did not hold until the end, the answer
// is kept back: a lease must not rest on it.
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

// processing is a request that the library's main loop has taken.
type processing struct {
	ask  chan chan bool // the worker answers with whether the main loop is still at it
	over chan struct{}  // closed when it is not

	stalledAt time.Time // zero for a snapshot, whose duration depends on its size
}

// goesOn reports whether the main loop was at the request during the whole time up
// to this call. That there is no response yet is known for sure only to the worker,
// who takes it.
func (p *processing) goesOn() bool {
	answer := make(chan bool, 1)
	select {
	case p.ask <- answer:
		return <-answer
	case <-p.over:
		return false
	}
}
