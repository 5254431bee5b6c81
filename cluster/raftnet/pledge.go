package raftnet

import (
	"hash/fnv"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// Times of an election, in parts of a heartbeat time-out.
const (
	// pledgeLife is how long a vote is kept for one candidate: long enough to write
	// its new term, and to ask for the vote.
	pledgeLife = 2
	// askAgain is how soon a replica that has refused a pre-vote is asked again.
	askAgain = 10
)

// logEnd is the last entry of a log.
type logEnd struct{ term, index uint64 }

// pledge is the vote that a replica has promised in a pre-vote, or given.
//
// Two candidates of one term may both lose, and the library lets the loser wait up
// to two heartbeat time-outs. So a replica promises its vote to one candidate at a
// time, and does not stand itself while that one has it. Of two that ask each other
// the one with the newer log goes first, and of equals the one that precedes says.
//
// A pledge only ever withholds a pre-vote. It grants none, and no vote depends on it.
type pledge struct {
	// Fixed after newPledge.
	group wire.GroupID
	me    raft.ServerID
	life  time.Duration
	pause time.Duration // between two questions to the same replica

	mu     sync.Mutex // guards the following fields
	to     raft.ServerID
	until  time.Time
	asking int           // pre-votes that this replica is asking for
	log    logEnd        // of this replica, while it asks
	ahead  time.Time     // since when it goes before others that ask it
	again  chan struct{} // closed when they should be asked for again at once
	woken  time.Time     // when again was last closed
}

func newPledge(group wire.GroupID, me raft.ServerID, heartbeat time.Duration) *pledge {
	return &pledge{group: group, me: me, life: heartbeat / pledgeLife, pause: heartbeat / askAgain, again: make(chan struct{})}
}

// begin notes that this replica, whose log ends there, asks for a pre-vote, until
// end is called.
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

// free reports whether this replica may stand for election, and returns what is
// closed when it should ask again.
func (p *pledge) free() (is bool, again <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.to == p.me || !time.Now().Before(p.until), p.again
}

// open reports whether a pre-vote of that candidate, whose log ends there, may be
// granted. Of equal logs the one of this replica may go first. That is over when the
// others have waited for it in vain: it hears them, but may not reach them.
func (p *pledge) open(candidate raft.ServerID, log logEnd) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.asking > 0 && now.Sub(p.woken) >= p.pause { // two that refuse each other must not do it without a pause
		close(p.again) // a candidate has lost its leader, too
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

// promise keeps the vote for a candidate. One that has it already gets no longer, so
// that others have their chance.
func (p *pledge) promise(candidate raft.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); p.to != candidate || !now.Before(p.until) {
		p.to, p.until = candidate, now.Add(p.life)
	}
}

// voted notes for whom this replica has voted: the vote of that term is gone.
func (p *pledge) voted(candidate raft.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.to, p.until = candidate, time.Now().Add(p.life)
}

// precedes reports whether a goes before b when both could be elected. That is
// another one in each group, so that not one node inherits all.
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

// RequestPreVote implements raft.WithPreVote. It returns when the vote is promised, when
// there is a newer term, or when this replica does not stand in that term any more:
// a refusal may be over in a moment, and the library would ask again only after one
// or two heartbeat time-outs.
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

// askPreVote asks once, if this replica may stand.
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
		answer.OK = false // promised to another meanwhile
	}
	return answer, again, err
}

// stands reports whether the replica asks for pre-votes for that term.
func (p *Port) stands(term uint64) bool {
	hooks := p.hooks.Load()
	return hooks != nil && hooks.state() == raft.Candidate && hooks.term()+1 == term
}
