package durable

import (
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// InjectLateSend reports whether the bug fault.LateSend is injected. If so, it has taken care of the job.
func (s *Service) InjectLateSend(sender actor.ID, job record.Job) bool {
	if !s.cfg.Fault.Has(fault.LateSend) {
		return false
	}
	s.commitApart(sender, job)
	return true
}

// commitApart commits a job a little later, in a batch of its own, which is what the injected bugs do wrong.
func (s *Service) commitApart(object actor.ID, job record.Job) {
	ownership, _ := s.cfg.Committer.Ownership(object) // the commit then fails
	b := record.Batch{Object: object, Jobs: []record.JobChange{{Job: job}}}
	time.AfterFunc(100*time.Millisecond, func() {
		if s.stopping.Err() == nil {
			s.cfg.Committer.Commit(object, ownership, b.Append(nil), func(error) {})
		}
	})
}
