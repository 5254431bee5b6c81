package host

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// countingCommitter takes batches and never answers.
type countingCommitter struct {
	Committer

	taken int
}

func (c *countingCommitter) Commit(actor.ID, uint64, []byte, func(error)) { c.taken++ }

// A look of the watch may still be on its way when the activation ends. What it stored then
// could replace what the next activation has stored.
func TestALookThatComesTooLateStoresNothing(t *testing.T) {
	commits := new(countingCommitter)
	h := &Host{
		runners:   &runnerPool{began: time.Now()},
		conns:     newConnCache(membudget.New(1)),
		committer: &batchCommitter{Committer: commits, featureLevel: func() int { return levelPages }},
	}
	act := newActivation(h, record.Target{}, &registeredClass{}, 1)
	act.crashes.load(record.QuarantineState{}, record.QuarantineState{Strikes: 1}) // there was no room for it yet
	act.closeLocked()
	act.onWatchdog()
	if commits.taken != 0 || act.lifecycle.holds != 0 {
		t.Errorf("%d batches are stored after the end, and %d hold the activation, want none", commits.taken, act.lifecycle.holds)
	}
}
