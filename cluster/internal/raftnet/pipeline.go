package raftnet

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

const (
	// maxInFlight limits the unacknowledged appends per group and peer. A higher limit did not
	// improve throughput, because waiting entries are batched into the next append.
	maxInFlight = 2
	// maxUncollected limits the responses that Raft has not yet consumed.
	maxUncollected = 128
)

// appendPipeline is a group's raft.AppendPipeline to one peer. It has no goroutine of its own; the
// connection's reader delivers the responses.
type appendPipeline struct {
	transport *Transport
	id        raft.ServerID
	slots     chan struct{} // semaphore for unacknowledged appends
	done      chan raft.AppendFuture
	closed    chan struct{}
	closer    sync.Once
	early     earlyState
}

func newAppendPipeline(p *Transport, id raft.ServerID) *appendPipeline {
	return &appendPipeline{
		transport: p, id: id, slots: make(chan struct{}, maxInFlight),
		done: make(chan raft.AppendFuture, maxUncollected), closed: make(chan struct{}),
	}
}

// AppendEntries implements raft.AppendPipeline. It blocks while maxInFlight appends are
// unacknowledged. It leaves out the entries that were sent early, splits an oversized append, and
// returns the future of the last part.
func (p *appendPipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	rest := args
	future := p.claimEarly(args)
	for ; ; future = nil {
		if future == nil {
			part := *rest
			part.Entries = wire.FirstEntries(rest.Entries)
			future = newAppendFuture(&part, resp)
			if err := p.start(future); err != nil {
				return nil, err
			}
		}
		n := len(future.request.Entries)
		if n == len(rest.Entries) {
			p.early.sent(args)
			return future, nil
		}
		next := *rest
		next.PrevLogEntry, next.PrevLogTerm = rest.Entries[n-1].Index, rest.Entries[n-1].Term
		next.Entries = rest.Entries[n:]
		rest, resp = &next, new(raft.AppendEntriesResponse)
	}
}

func (p *appendPipeline) start(f *appendFuture) error {
	select {
	case <-p.closed:
		return raft.ErrPipelineShutdown
	case <-p.transport.closed:
		return raft.ErrPipelineShutdown
	default:
	}
	select {
	case p.slots <- struct{}{}:
	case <-p.closed:
		return raft.ErrPipelineShutdown
	case <-p.transport.closed:
		return raft.ErrPipelineShutdown
	}
	return p.send(f)
}

// send queues an append for which the caller has acquired a slot.
func (p *appendPipeline) send(f *appendFuture) error {
	m := wire.MessageOfAppend(f.request)
	m.Kind = wire.MessageAppend // keep an empty append in order instead of sending it as a heartbeat
	err := p.transport.start(&outboundRPC{
		id: p.id, message: m, canceled: p.closed, finish: func(c *outboundRPC) { p.finished(f, c) },
		// An empty append only carries the commit index. It may wait as long as it leaves a slot
		// for the next append, which then takes it along.
		lazy: len(m.Entries) == 0 && len(p.slots) < maxInFlight,
	}, appendTimeout)
	if err != nil {
		<-p.slots
	}
	return err
}

// finished delivers a response to Raft. If the RPC failed, Raft sees a response with Success unset
// and closes the pipeline.
func (p *appendPipeline) finished(f *appendFuture, c *outboundRPC) {
	f.err = c.err
	if c.err == nil {
		*f.response = c.response.Append()
	}
	close(f.done)
	<-p.slots
	if !p.early.withhold(f) && !f.discarded.Load() {
		p.deliver(f)
	}
}

func (p *appendPipeline) deliver(f *appendFuture) {
	select {
	case p.done <- f:
	default: // Raft is far behind; force it to start a new pipeline
		p.close()
	}
}

// Consumer implements raft.AppendPipeline.
func (p *appendPipeline) Consumer() <-chan raft.AppendFuture { return p.done }

// Close implements raft.AppendPipeline. Appends that were sent may still arrive.
func (p *appendPipeline) Close() error {
	p.close()
	p.transport.pipelines.remove(p)
	return nil
}

func (p *appendPipeline) close() { p.closer.Do(func() { close(p.closed) }) }

// pipelineSet holds a leader's open pipelines, at most one per follower.
type pipelineSet struct {
	mu   sync.Mutex // guards the following field
	open map[raft.ServerID]*appendPipeline
}

func (s *pipelineSet) add(p *appendPipeline) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = make(map[raft.ServerID]*appendPipeline)
	}
	s.open[p.id] = p
}

func (s *pipelineSet) remove(p *appendPipeline) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open[p.id] == p {
		delete(s.open, p.id)
	}
}

func (s *pipelineSet) appendAll(dst []*appendPipeline) []*appendPipeline {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.open {
		dst = append(dst, p)
	}
	return dst
}

// reportContact gives Raft a successful response to an append without entries. Raft records the
// contact with the follower and leaves its match index unchanged. reportContact returns false if
// the follower has no pipeline, or if Raft is not consuming its responses.
func (s *pipelineSet) reportContact(id raft.ServerID, term uint64) bool {
	s.mu.Lock()
	p := s.open[id]
	s.mu.Unlock()
	if p == nil || len(p.done) > 0 {
		return false
	}
	f := newAppendFuture(&raft.AppendEntriesRequest{Term: term}, &raft.AppendEntriesResponse{Term: term, Success: true})
	close(f.done)
	select {
	case p.done <- f:
		return true
	default:
		return false
	}
}

type appendFuture struct {
	start    time.Time
	request  *raft.AppendEntriesRequest
	response *raft.AppendEntriesResponse
	done     chan struct{}
	err      error // written before done is closed

	discarded atomic.Bool // an early append whose response Raft must not see
}

func newAppendFuture(request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) *appendFuture {
	return &appendFuture{start: time.Now(), request: request, response: response, done: make(chan struct{})}
}

// Error waits for the response.
func (f *appendFuture) Error() error {
	<-f.done
	return f.err
}

// Start implements raft.AppendFuture.
func (f *appendFuture) Start() time.Time { return f.start }

// Request implements raft.AppendFuture.
func (f *appendFuture) Request() *raft.AppendEntriesRequest { return f.request }

// Response is valid after Error has returned.
func (f *appendFuture) Response() *raft.AppendEntriesResponse { return f.response }
