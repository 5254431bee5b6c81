package socketbalance

import (
	"maps"
	"slices"
	"time"
)

const (
	// A node starts moving sessions after startRounds rounds above startRatio times the mean, and stops at
	// stopRatio. The wait also gives a load balancer time to learn of a new node.
	startRatio, stopRatio = 1.25, 1.1
	startRounds           = 6
	// A round moves at most one in batchDivisor of the node's sockets.
	batchDivisor = 10
	// The effect is judged after at least trialMoves moves, and must be at least minEffect sockets of
	// surplus per move. If clients reconnect at random, it is 0.2 or more: nodes above startRatio are at
	// most four in five.
	trialMoves, minEffect = 32, 0.1
	// The pause after moves without effect starts at firstPause, and grows by pauseFactor up to maxPause.
	firstPause, maxPause = 5 * time.Minute, 24 * time.Hour
	pauseFactor          = 4
)

// policy decides how many sessions one node moves. The zero value is ready to use.
type policy struct {
	nodes  []string // those of the last round, sorted
	above  int      // consecutive rounds above the ratio that applied
	moved  int      // sessions moved in the current trial
	before float64  // the surplus when the trial began

	pause  time.Duration // the last pause, or 0 if moving has reached its goal since
	resume time.Time
}

// next returns the number of sessions to move in a round. sockets has the count of each node that accepts
// clients, including self. futile reports that a pause begins.
func (p *policy) next(self string, sockets map[string]int, now time.Time) (n int, futile bool) {
	if nodes := slices.Sorted(maps.Keys(sockets)); !slices.Equal(nodes, p.nodes) {
		*p = policy{nodes: nodes}
	}
	own := sockets[self]
	mean, surplus := distribution(sockets)
	moving := p.above >= startRounds
	switch {
	case moving && float64(own) <= stopRatio*mean:
		*p = policy{nodes: p.nodes}
		return 0, false
	case moving:
	case float64(own) <= startRatio*mean || now.Before(p.resume):
		p.above = 0
		return 0, false
	default:
		p.above++
		return 0, false
	}
	if p.moved >= trialMoves {
		if p.before-surplus < minEffect*float64(p.moved) {
			pause := min(max(firstPause, pauseFactor*p.pause), maxPause)
			*p = policy{nodes: p.nodes, pause: pause, resume: now.Add(pause)}
			return 0, true
		}
		p.moved = 0
	}
	if p.moved == 0 {
		p.before = surplus
	}
	return min(max(1, own/batchDivisor), int(float64(own)-mean)), false
}

// interrupt ends the current attempt, but not a pause.
func (p *policy) interrupt() { p.above, p.moved = 0, 0 }

func distribution(sockets map[string]int) (mean, surplus float64) {
	total := 0
	for _, n := range sockets {
		total += n
	}
	mean = float64(total) / float64(len(sockets))
	for _, n := range sockets {
		surplus += max(0, float64(n)-mean)
	}
	return mean, surplus
}
