package raftnet

import (
	"hash/fnv"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// Each election interval is the heartbeat timeout divided by one of these constants.
const (
	// A reservation must last long enough for the candidate to persist its term and request the
	// vote.
	reservationDivisor = 2
	// A denied pre-vote is retried after this interval.
	preVoteRetryDivisor = 10
)

// logPosition identifies the last entry of a log.
type logPosition struct{ term, index uint64 }

// preVoteReservation prevents split votes, which delay an election by up to two heartbeat timeouts.
//
// When a replica grants a pre-vote, it briefly reserves its vote for that candidate. Meanwhile it
// denies pre-votes to other candidates and does not campaign itself. Of two candidates, the one
// with the newer log wins; the precedes function breaks ties. A reservation only ever withholds
// pre-votes, so it cannot affect safety.
type preVoteReservation struct {
	// Immutable after newVoteReservation.
	group wire.GroupID
	me    raft.ServerID
	ttl   time.Duration
	pause time.Duration // interval between pre-vote requests to one replica

	mu     sync.Mutex // guards the following fields
	to     raft.ServerID
	until  time.Time
	asking int           // outstanding pre-vote requests of this replica
	log    logPosition   // this replica's last entry, while it campaigns
	ahead  time.Time     // when this replica began to deny rivals in favor of its own campaign
	retry  chan struct{} // closed to retry the requests immediately
	woken  time.Time     // when retry was last closed
}

func newVoteReservation(group wire.GroupID, me raft.ServerID, heartbeat time.Duration) *preVoteReservation {
	return &preVoteReservation{
		group: group, me: me, ttl: heartbeat / reservationDivisor, pause: heartbeat / preVoteRetryDivisor, retry: make(chan struct{}),
	}
}

// begin registers an outgoing pre-vote request until end is called.
func (v *preVoteReservation) begin(log logPosition) (end func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.asking++
	v.log = log
	return func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.asking--
	}
}

// mayCampaign reports whether this replica may campaign. It also returns a channel that is closed
// when the caller should retry its pre-vote request at once.
func (v *preVoteReservation) mayCampaign() (is bool, again <-chan struct{}) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.to == v.me || !time.Now().Before(v.until), v.retry
}

// mayGrant reports whether the candidate may be granted a pre-vote. If this replica is campaigning
// too, has an equal log and wins the tie-break, it denies the pre-vote. It does so only briefly,
// because its own requests may not be reaching the other voters.
func (v *preVoteReservation) mayGrant(candidate raft.ServerID, log logPosition) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	now := time.Now()
	if v.asking > 0 && now.Sub(v.woken) >= v.pause { // keeps two rival candidates from retrying in a tight loop
		close(v.retry) // the candidate has lost its leader too, so it may now grant our request
		v.retry, v.woken = make(chan struct{}), now
	}
	if v.asking > 0 && log == v.log && precedes(v.group, v.me, candidate) {
		if now.Sub(v.ahead) > 2*v.ttl {
			v.ahead = now
		}
		if now.Sub(v.ahead) < v.ttl {
			return false
		}
	}
	return v.to == candidate || !now.Before(v.until)
}

// reserve reserves the vote for a candidate. It does not extend an existing reservation, so that
// other candidates get a chance.
func (v *preVoteReservation) reserve(candidate raft.ServerID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if now := time.Now(); v.to != candidate || !now.Before(v.until) {
		v.to, v.until = candidate, now.Add(v.ttl)
	}
}

// voted starts a new reservation for the candidate that this replica has just voted for.
func (v *preVoteReservation) voted(candidate raft.ServerID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.to, v.until = candidate, time.Now().Add(v.ttl)
}

// precedes breaks ties between candidates. The order differs by group, to spread leaders over
// nodes.
func precedes(group wire.GroupID, a, b raft.ServerID) bool {
	return electionOrder(group, a) < electionOrder(group, b)
}

func electionOrder(group wire.GroupID, id raft.ServerID) uint64 {
	h := fnv.New64a()
	h.Write([]byte(id))
	h.Write([]byte{byte(group), byte(group >> 8)})
	h.Write([]byte(id))
	return h.Sum64()
}

// RequestPreVote implements raft.WithPreVote. It retries for up to two heartbeat timeouts, until
// the pre-vote is granted, a newer term appears, or the campaign ends. A voter that denies a
// pre-vote often grants it moments later, but Raft alone would wait one to two timeouts to retry.
func (t *Transport) RequestPreVote(id raft.ServerID, _ raft.ServerAddress, args *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse,
) error {
	defer t.reservation.begin(logPosition{args.LastLogTerm, args.LastLogIndex})()
	pause := time.NewTimer(t.reservation.pause)
	defer pause.Stop()
	for deadline := time.Now().Add(2 * t.mux.cfg.Timeout); ; {
		reply, again, err := t.tryPreVote(id, args)
		if err == nil && (reply.OK || reply.Term > args.Term) {
			*resp = raft.RequestPreVoteResponse{Term: reply.Term, Granted: reply.OK}
			return nil
		}
		if !t.campaigning(args.Term) || !time.Now().Before(deadline) {
			return err
		}
		pause.Reset(t.reservation.pause)
		select {
		case <-pause.C:
		case <-again:
		case <-t.closed:
			return errRPCCanceled
		}
	}
}

func (t *Transport) tryPreVote(id raft.ServerID, args *raft.RequestPreVoteRequest) (reply wire.Response, again <-chan struct{}, err error) {
	free, again := t.reservation.mayCampaign()
	if !free {
		return wire.Response{Term: args.Term}, again, nil
	}
	if t.stalled() {
		return wire.Response{}, again, errStalled
	}
	request := wire.Message{Kind: wire.MessagePreVote, Term: args.Term, Index: args.LastLogIndex, LogTerm: args.LastLogTerm}
	reply, err = t.roundTrip(id, t.withHistory(request), t.mux.cfg.Timeout)
	if free, _ := t.reservation.mayCampaign(); !free {
		reply.OK = false // reserved for another candidate in the meantime
	}
	return reply, again, err
}

// campaigning reports whether the replica is collecting pre-votes for term.
func (t *Transport) campaigning(term uint64) bool {
	accessors := t.accessors.Load()
	return accessors != nil && accessors.state() == raft.Candidate && accessors.term()+1 == term
}
