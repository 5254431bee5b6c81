package group

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const rejectEvery = 16

// rejectingProposer implements fault.RejectProposals: it rejects one in rejectEvery proposals. It
// also serves as the future of the rejected proposals.
type rejectingProposer struct {
	proposer

	count atomic.Int64
}

// Apply implements proposer.
func (p *rejectingProposer) Apply(entry []byte, timeout time.Duration) raft.ApplyFuture {
	if p.count.Add(1)%rejectEvery == 0 {
		return p
	}
	return p.proposer.Apply(entry, timeout)
}

// Error implements raft.ApplyFuture.
func (p *rejectingProposer) Error() error { return raft.ErrLeadershipTransferInProgress }

// Response is nil: the entry was not applied.
func (p *rejectingProposer) Response() any { return nil }

// Index is 0: the entry is in no log.
func (p *rejectingProposer) Index() uint64 { return 0 }
