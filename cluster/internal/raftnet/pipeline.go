package raftnet

import (
	"sync"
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
}

func newAppendPipeline(p *Transport, id raft.ServerID) *appendPipeline {
	return &appendPipeline{
		transport: p, id: id, slots: make(chan struct{}, maxInFlight),
		done: make(chan raft.AppendFuture, maxUncollected), closed: make(chan struct{}),
	}
}

// AppendEntries implements raft.AppendPipeline. It blocks while maxInFlight appends are
// unacknowledged. It splits an oversized append and returns the future of the last part.
func (p *appendPipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	rest := args
	for {
		part := *rest
		part.Entries = wire.FirstEntries(rest.Entries)
		future := &appendFuture{start: time.Now(), request: &part, response: resp, done: make(chan struct{})}
		if err := p.start(future); err != nil {
			return nil, err
		}
		n := len(part.Entries)
		if n == len(rest.Entries) {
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
	m := wire.MessageOfAppend(f.request)
	m.Kind = wire.MessageAppend // keep an empty append in order instead of sending it as a heartbeat
	err := p.transport.start(p.id, m, appendTimeout, p.closed, func(c *outboundRPC) { p.finished(f, c) })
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
	return nil
}

func (p *appendPipeline) close() { p.closer.Do(func() { close(p.closed) }) }

type appendFuture struct {
	start    time.Time
	request  *raft.AppendEntriesRequest
	response *raft.AppendEntriesResponse
	done     chan struct{}
	err      error // written before done is closed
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
