package raftnet

import (
	"hash/fnv"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// Election intervals, as divisors of the heartbeat timeout.
const (
	// A reservation must last long enough for the candidate to persist its term and request the
	// vote.
	pledgeLife = 2
	// A denied pre-vote is retried after this interval.
	askAgain = 10
)

// logPosition identifies the last entry of a log.
type logEnd struct{ term, index uint64 }

// voteReservation prevents split votes, after which Raft waits up to two heartbeat timeouts.
//
// A replica grants its pre-vote to one candidate at a time and does not campaign while that
// reservation lasts. Between two candidates the newer log wins, and precedes breaks ties. A
// reservation can only withhold pre-votes, so it cannot affect safety.
type pledge struct {
	// Fixed after newPledge.
	group wire.GroupID
	me    raft.ServerID
	life  time.Duration
	pause time.Duration // interval between pre-vote requests to one replica

	mu     sync.Mutex // guards the following fields
	to     raft.ServerID
	until  time.Time
	asking int           // outstanding pre-vote requests of this replica
	log    logEnd        // this replica's last entry, while it campaigns
	ahead  time.Time     // when this replica started to claim precedence
	again  chan struct{} // closed to retry the requests immediately
	woken  time.Time     // when again was last closed
}

func newPledge(group wire.GroupID, me raft.ServerID, heartbeat time.Duration) *pledge {
	return &pledge{group: group, me: me, life: heartbeat / pledgeLife, pause: heartbeat / askAgain, again: make(chan struct{})}
}

// begin registers an outgoing pre-vote request until end is called.
func (p *pledge) begin(log logEnd) (end func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.asking++
	p.log = log
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.asking--
	}
}

// mayCampaign reports whether this replica may campaign, and returns a channel that signals an
// early retry.
func (p *pledge) free() (is bool, again <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.to == p.me || !time.Now().Before(p.until), p.again
}

// mayGrant reports whether the candidate may be granted a pre-vote. With equal logs this replica
// can claim precedence, but only briefly, because its own requests may not be getting through.
func (p *pledge) open(candidate raft.ServerID, log logEnd) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.asking > 0 && now.Sub(p.woken) >= p.pause { // rate limit for two candidates that deny each other
		close(p.again) // the candidate has lost its leader too, so it may now grant our request
		p.again, p.woken = make(chan struct{}), now
	}
	if p.asking > 0 && log == p.log && precedes(p.group, p.me, candidate) {
		if now.Sub(p.ahead) > 2*p.life {
			p.ahead = now
		}
		if now.Sub(p.ahead) < p.life {
			return false
		}
	}
	return p.to == candidate || !now.Before(p.until)
}

// reserve reserves the vote for a candidate. It does not extend an existing reservation, so that
// other candidates get a chance.
func (p *pledge) promise(candidate raft.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); p.to != candidate || !now.Before(p.until) {
		p.to, p.until = candidate, now.Add(p.life)
	}
}

// voted reserves the vote for the candidate that actually received it.
func (p *pledge) voted(candidate raft.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.to, p.until = candidate, time.Now().Add(p.life)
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
// the pre-vote is granted, a newer term appears, or the campaign ends. Denials are often brief, and
// Raft would wait one to two timeouts before retrying.
func (p *Port) RequestPreVote(id raft.ServerID, _ raft.ServerAddress, args *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse,
) error {
	defer p.pledge.begin(logEnd{args.LastLogTerm, args.LastLogIndex})()
	pause := time.NewTimer(p.pledge.pause)
	defer pause.Stop()
	for deadline := time.Now().Add(2 * p.mux.cfg.Timeout); ; {
		answer, again, err := p.askPreVote(id, args)
		if err == nil && (answer.OK || answer.Term > args.Term) {
			*resp = raft.RequestPreVoteResponse{Term: answer.Term, Granted: answer.OK}
			return nil
		}
		if !p.stands(args.Term) || !time.Now().Before(deadline) {
			return err
		}
		pause.Reset(p.pledge.pause)
		select {
		case <-pause.C:
		case <-again:
		case <-p.closed:
			return errCallAbandoned
		}
	}
}

// tryPreVote sends one request if this replica may campaign.
func (p *Port) askPreVote(id raft.ServerID, args *raft.RequestPreVoteRequest) (answer wire.Answer, again <-chan struct{}, err error) {
	free, again := p.pledge.free()
	if !free {
		return wire.Answer{Term: args.Term}, again, nil
	}
	if p.silent() {
		return wire.Answer{}, again, errSilent
	}
	question := wire.Message{Kind: wire.MessagePreVote, Term: args.Term, Index: args.LastLogIndex, At: args.LastLogTerm}
	answer, err = p.do(id, question, p.mux.cfg.Timeout)
	if free, _ := p.pledge.free(); !free {
		answer.OK = false // reserved for another candidate in the meantime
	}
	return answer, again, err
}

// campaigning reports whether the replica is collecting pre-votes for term.
func (p *Port) stands(term uint64) bool {
	hooks := p.hooks.Load()
	return hooks != nil && hooks.state() == raft.Candidate && hooks.term()+1 == term
}
