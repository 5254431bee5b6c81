package group

import (
	"runtime"
	"sync"
	"time"
)

const (
	// lightLoad is the number of unresolved proposals below which an entry is submitted at once. A
	// few concurrent writers therefore do not wait for each other.
	lightLoad = 4
	// A round is overdue after waitPerEntry for each of its entries, and after maxRoundWait at the
	// latest. These limit how long a slow group or a distant follower can delay the next round.
	waitPerEntry = 2 * time.Millisecond
	maxRoundWait = 20 * time.Millisecond
)

// RoundScheduler makes the groups of a node submit their entries together, in rounds. Raft's cost
// is per entry, and entries that are submitted together share log writes and network writes.
//
// Under light load, a group submits its entry at once. Otherwise it collects proposals until the
// entries of the current round are resolved or overdue. The scheduler only decides when an entry is
// submitted, so it affects neither order nor outcomes.
type RoundScheduler struct {
	wake    chan struct{} // capacity 1; signaled when the next round may be due
	done    chan struct{}
	running sync.WaitGroup

	mu      sync.Mutex // guards the following fields; acquired after proposalPipeline.mu
	current round
	waiting []roundMember // members of the next round
}

// roundMember is a group that has proposals to submit. It is a *proposalPipeline, except in tests.
type roundMember interface {
	// submitInRound submits the waiting proposals, and reports each entry to RoundScheduler.add.
	submitInRound()
}

// round counts the entries that were submitted together.
type round struct {
	number     uint64
	start      time.Time
	entries    int  // submitted so far
	unresolved int  // proposals in these entries that have no outcome yet
	starting   bool // its members are still submitting
}

// overdue returns when the next round starts even if this one is not resolved.
func (r *round) overdue() time.Time {
	return r.start.Add(min(time.Duration(r.entries)*waitPerEntry, maxRoundWait))
}

// NewRoundScheduler starts a scheduler. The caller must close it after closing all groups.
func NewRoundScheduler() *RoundScheduler {
	s := &RoundScheduler{wake: make(chan struct{}, 1), done: make(chan struct{})}
	s.running.Go(s.run)
	return s
}

// Close stops the scheduler and waits for its goroutine.
func (s *RoundScheduler) Close() {
	close(s.done)
	s.running.Wait()
}

// join reports whether the member may submit an entry now. If not, it is called in the next round.
func (s *RoundScheduler) join(m roundMember) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.waiting) == 0 && !s.current.starting && s.current.unresolved < lightLoad {
		return true
	}
	if s.waiting = append(s.waiting, m); len(s.waiting) == 1 {
		s.signal()
	}
	return false
}

// add counts an entry with the given number of proposals, and returns the round that it belongs to.
func (s *RoundScheduler) add(proposals int) (number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current.unresolved == 0 && !s.current.starting {
		s.current.start, s.current.entries = time.Now(), 0
	}
	s.current.entries++
	s.current.unresolved += proposals
	return s.current.number
}

// resolved reverses add.
func (s *RoundScheduler) resolved(number uint64, proposals int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if number != s.current.number {
		return
	}
	if s.current.unresolved -= proposals; s.current.unresolved == 0 && len(s.waiting) > 0 {
		s.signal()
	}
}

func (s *RoundScheduler) signal() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *RoundScheduler) run() {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	defer timer.Stop()
	for {
		select {
		case <-s.wake:
		case <-timer.C:
		case <-s.done:
			return
		}
		switch wait, ok := s.untilNextRound(); {
		case !ok:
		case wait > 0:
			timer.Reset(wait)
		default:
			timer.Stop()
			s.startRound()
		}
	}
}

// untilNextRound returns the time until the next round is due, or false if it has no members.
func (s *RoundScheduler) untilNextRound() (time.Duration, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current.unresolved == 0 {
		return 0, len(s.waiting) > 0
	}
	return time.Until(s.current.overdue()), len(s.waiting) > 0
}

func (s *RoundScheduler) startRound() {
	runtime.Gosched() // let the handlers that are ready to run add their proposals
	s.mu.Lock()
	members := s.waiting
	s.waiting = nil
	s.current = round{number: s.current.number + 1, start: time.Now(), starting: true}
	s.mu.Unlock()
	for _, m := range members {
		m.submitInRound()
	}
	s.mu.Lock()
	s.current.starting = false
	s.mu.Unlock()
}
