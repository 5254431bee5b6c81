package raftnet

import (
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/termhistory"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// rpcReceiver delivers incoming requests to Raft. It adds the rules on which leases depend: when a
// replica may vote, which transfers are valid, and when a heartbeat may bypass Raft's main loop.
type rpcReceiver struct {
	// Immutable after newReceiver.
	cfg         *Config
	stalled     func() bool // see Config.Stalled
	state       *atomic.Pointer[raftAccessors]
	opened      time.Duration // when the receiver was created, on the lease clock
	consumer    chan raft.RPC // unbuffered, so a completed send means that processing has begun
	closed      chan struct{}
	reservation *preVoteReservation
	history     *termhistory.Log // set before Raft starts; nil disables the checks
	// Set before Raft starts; see RelaxVoting.
	inherited, neverRan bool

	inbox   inbox
	handler atomic.Pointer[func(raft.RPC)] // Raft's heartbeat fast path
	tickets transferTicketIssuer

	// changing is locked while Raft processes a request that may change its term or leader. During
	// that time, heartbeats cannot take the fast path.
	changing sync.RWMutex
	// active is the request that Raft's main loop is processing, if the current leader sent it.
	active atomic.Pointer[activeRequest]
	// transferTerm is the only term in which this replica may set the leadership transfer flag.
	transferTerm atomic.Uint64
}

func newReceiver(cfg *Config, who localReplica, state *atomic.Pointer[raftAccessors]) *rpcReceiver {
	r := &rpcReceiver{
		cfg: cfg, stalled: func() bool { return cfg.Stalled(who.group) }, state: state, opened: cfg.Clock(),
		consumer: make(chan raft.RPC), closed: make(chan struct{}), reservation: newVoteReservation(who.group, who.id, cfg.Timeout),
	}
	r.inbox.process = r.process
	return r
}

// Consumer implements raft.Transport.
func (r *rpcReceiver) Consumer() <-chan raft.RPC { return r.consumer }

// SetHeartbeatHandler implements raft.Transport.
func (r *rpcReceiver) SetHeartbeatHandler(handler func(raft.RPC)) { r.handler.Store(&handler) }

// RelaxVoting lifts two rules of processVote for the replicas of a shard that was split off. An inherited
// replica votes while it is empty, because it is a voter that has acknowledged nothing. A replica that has
// never run votes at once, because no lease relies on it. It must be called before Raft starts.
func (r *rpcReceiver) RelaxVoting(inherited, neverRan bool) {
	r.inherited, r.neverRan = inherited, neverRan
}

// close rejects further requests and waits for the inbox to drain. It must be called only once.
func (r *rpcReceiver) close() {
	close(r.closed)
	r.inbox.close()
}

func (r *rpcReceiver) process(in *inboundRequest) wire.Response {
	switch in.message.Kind {
	case wire.MessageVote, wire.MessagePreVote:
		return r.processVote(in)
	case wire.MessageTimeoutNow:
		return r.processTimeoutNow(in)
	default:
		return r.processAppend(in)
	}
}

// processAppend passes an append or snapshot to Raft. Meanwhile the current leader's heartbeats may
// still bypass Raft's main loop, so that a slow write does not cause an election.
func (r *rpcReceiver) processAppend(in *inboundRequest) wire.Response {
	same := r.follows(raft.ServerID(in.sender), in.message.Term)
	if !same {
		r.changing.Lock()
		defer r.changing.Unlock()
		if rejected := r.admitLeader(in); rejected != wire.NotRejected {
			return wire.Response{Rejected: rejected}
		}
	}
	if in.snapshot != nil && same && in.message.Index <= r.state.Load().appliedIndex() {
		return skipSnapshot(in)
	}
	if in.message.Kind == wire.MessageSnapshot && r.history != nil {
		return r.deliverSnapshot(in, same)
	}
	return r.deliver(in, nil, same)
}

// skipSnapshot accepts a snapshot of entries that the replica already has. A leader that has missed the response
// to a snapshot sends it again. The replica cannot install it, so an error would repeat until the log grows.
func skipSnapshot(in *inboundRequest) wire.Response {
	in.snapshot.request = new(raft.InstallSnapshotRequest)
	_, err := io.Copy(io.Discard, in.snapshot)
	return wire.Response{OK: err == nil, Term: in.message.Term}
}

// processVote rejects vote requests in four cases that Raft does not cover:
//   - The replica started less than a heartbeat timeout ago. A leader's lease may still rely on an
//     append that the replica acknowledged before it restarted.
//   - The replica has no configuration. Its log is empty, so it would vote for any candidate.
//   - The replica is stalled. The new leader would depend on a replica that cannot write.
//   - The candidate's term history conflicts with the replica's.
func (r *rpcReceiver) processVote(in *inboundRequest) wire.Response {
	cfg := r.cfg
	if cfg.Clock()-r.opened < cfg.Timeout && !r.neverRan && !cfg.Faults.Has(fault.VoteAfterRestart) {
		return wire.Response{Rejected: wire.RejectJustStarted}
	}
	accessors := r.state.Load()
	if len(accessors.configuration().Servers) == 0 && !r.inherited && !cfg.Faults.Has(fault.VoteEmpty) {
		return wire.Response{Rejected: wire.RejectNoConfiguration}
	}
	if r.stalled() {
		return wire.Response{Rejected: wire.RejectStalled}
	}
	if !r.admitCandidate(in) {
		return wire.Response{Rejected: wire.RejectDiverged}
	}
	r.changing.Lock()
	defer r.changing.Unlock()
	candidate := raft.ServerID(in.sender)
	if in.message.Kind == wire.MessagePreVote && !r.reservation.mayGrant(candidate, logPosition{in.message.LogTerm, in.message.Index}) {
		return wire.Response{Term: accessors.term()}
	}
	reply := r.deliver(in, nil, false)
	if r.stalled() {
		return wire.Response{Rejected: wire.RejectStalled}
	}
	switch {
	case reply.OK && in.message.Kind == wire.MessagePreVote:
		r.reservation.reserve(candidate)
	case reply.OK:
		r.reservation.voted(candidate)
	}
	return reply
}

// processTimeoutNow starts an election if the current leader presents a valid ticket. Raft's main
// loop must accept the request before the ticket expires. If the term changes at the last moment,
// the election runs without the leadership transfer flag; see transferTerm.
func (r *rpcReceiver) processTimeoutNow(in *inboundRequest) wire.Response {
	r.changing.Lock()
	defer r.changing.Unlock()
	leader, term := raft.ServerID(in.sender), in.message.Term
	left := r.tickets.redeem(in.message.Ticket, term, leader, r.cfg.Clock())
	if left <= 0 || !r.follows(leader, term) {
		return wire.Response{Rejected: wire.RejectTicket}
	}
	r.transferTerm.Store(term + 1)
	timer := time.NewTimer(left)
	defer timer.Stop()
	return r.deliver(in, timer.C, false)
}

// issueTicket responds to a leader that wants to transfer leadership to this replica.
func (r *rpcReceiver) issueTicket(m *wire.Message, sender []byte) wire.Response {
	leader := raft.ServerID(sender)
	if r.stalled() {
		return wire.Response{Rejected: wire.RejectStalled}
	}
	if r.cfg.Declines() || !r.follows(leader, m.Term) {
		return wire.Response{Rejected: wire.RejectTicket}
	}
	return wire.Response{OK: true, Term: m.Term, Number: r.tickets.issue(m.Term, leader, r.cfg.Clock())}
}

// follows reports whether the replica is a follower of that leader in that term.
func (r *rpcReceiver) follows(leader raft.ServerID, term uint64) bool {
	accessors := r.state.Load()
	return accessors.state() == raft.Follower && accessors.term() == term && accessors.leader() == leader
}

// deliver passes a request to Raft's main loop. It gives up if the timer channel fires first.
func (r *rpcReceiver) deliver(in *inboundRequest, late <-chan time.Time, allowFastPath bool) wire.Response {
	response := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: in.message.Request(in.sender), RespChan: response}
	if request, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok && in.snapshot != nil {
		in.snapshot.request, rpc.Reader = request, in.snapshot
	}
	select {
	case r.consumer <- rpc:
	case <-late:
		return wire.Response{Rejected: wire.RejectTicket}
	case <-r.closed:
		return wire.Response{Rejected: wire.RejectNoReplica}
	}
	work := &activeRequest{probe: make(chan chan bool), done: make(chan struct{})}
	if in.message.Kind == wire.MessageAppend {
		work.stalledAt = time.Now().Add(stalledAppendTimeouts * r.cfg.Timeout)
	}
	defer close(work.done)
	if allowFastPath {
		r.active.Store(work)
		defer r.active.Store(nil)
	}
	for {
		select {
		case got := <-response:
			return wire.ResponseOf(got)
		case reply := <-work.probe:
			select {
			case got := <-response:
				reply <- false
				return wire.ResponseOf(got)
			default:
				reply <- true
			}
		case <-r.closed:
			return wire.Response{Rejected: wire.RejectNoReplica}
		}
	}
}

// fastHeartbeat processes a heartbeat on the caller's goroutine, so that disk writes cannot delay
// it. If it returns false, the caller must queue the heartbeat in the inbox.
//
// Raft does not synchronize this path with its main loop. If the main loop were starting an
// election or voting at the same time, the heartbeat could reset the replica to an older term. It
// could also extend a lease that the replica will not honor. The fast path therefore requires that:
//   - the replica follows the sender in this term;
//   - no request that could change the term or leader is being processed; and
//   - the main loop cannot time out, because it heard from the leader within half a timeout or is
//     busy with the leader's request.
//
// If a condition stops holding while the heartbeat is being processed, the heartbeat is rejected,
// so that it does not extend the leader's lease.
func (r *rpcReceiver) fastHeartbeat(request *raft.AppendEntriesRequest, response chan raft.RPCResponse) (wire.Response, bool) {
	accessors, handler := r.state.Load(), r.handler.Load()
	if handler == nil || !r.changing.TryRLock() {
		return wire.Response{}, false
	}
	defer r.changing.RUnlock()
	start := time.Now()
	half := r.cfg.Timeout / 2
	quiet := start.Sub(accessors.lastContact()) < half
	active := r.active.Load()
	if active != nil && !active.stalledAt.IsZero() && start.After(active.stalledAt) {
		return wire.Response{Rejected: wire.RejectStalled}, true
	}
	busy := !quiet && active != nil && active.running()
	if !quiet && !busy || !r.follows(raft.ServerID(request.ID), request.Term) {
		return wire.Response{}, false
	}
	(*handler)(raft.RPC{Command: request, RespChan: response})
	select {
	case got := <-response:
		if quiet && time.Since(start) < half || busy && active.running() {
			return wire.ResponseOf(got), true
		}
		return wire.Response{Rejected: wire.RejectBusy}, true
	default: // Raft does not respond when it is shutting down
		return wire.Response{Rejected: wire.RejectNoReplica}, true
	}
}

// stalledAppendTimeouts is how many heartbeat timeouts a follower may spend on one append before it
// rejects heartbeats. A leader that needs this follower for its quorum then steps down, instead of
// leading indefinitely without being able to commit.
const stalledAppendTimeouts = 20

// activeRequest is a request that Raft's main loop is processing.
type activeRequest struct {
	probe chan chan bool // asks the inbox worker whether the response is still outstanding
	done  chan struct{}  // closed when the request is complete

	stalledAt time.Time // when an append starts to count as stalled; zero for a snapshot, which has no time limit
}

// running reports whether the main loop is still processing the request. Only the inbox worker can
// tell, because it is the goroutine that receives the response.
func (p *activeRequest) running() bool {
	reply := make(chan bool, 1)
	select {
	case p.probe <- reply:
		return <-reply
	case <-p.done:
		return false
	}
}
