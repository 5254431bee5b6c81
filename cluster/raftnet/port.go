package raftnet

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// Transport is the raft.Transport of one replica. Raft closes it when the replica shuts down.
type Port struct {
	identity
	*receiver
	*leadership

	mux    *Mux
	closer sync.Once
	ids    parsedIDs
	hooks  atomic.Pointer[hooks]
	ticket atomic.Pointer[heldTicket] // for the next TimeoutNow; may be nil
}

// raftAccessors read the replica's Raft state. They may be called with locks held and must not
// block.
type hooks struct {
	state         func() raft.RaftState
	term          func() uint64
	leader        func() raft.ServerID
	lastContact   func() time.Time
	configuration func() raft.Configuration
}

func newPort(m *Mux, group wire.GroupID, me replica.ID) *Port {
	p := &Port{identity: identity{group: group, me: me, id: me.ServerID()}, mux: m}
	p.receiver = newReceiver(&m.cfg, p.identity, &p.hooks)
	p.leadership = newLeadership(&m.cfg, p.id, &p.hooks)
	return p
}

// Attach connects the transport to its replica. Until then it rejects all incoming requests.
func (p *Port) Attach(r *raft.Raft) {
	p.hooks.Store(&hooks{
		state: r.State,
		term:  r.CurrentTerm,
		leader: func() raft.ServerID {
			_, id := r.LeaderWithID()
			return id
		},
		lastContact:   r.LastContact,
		configuration: func() raft.Configuration { return r.GetConfiguration().Configuration() },
	})
}

// start queues a message. If it returns nil, finish is called exactly once.
func (p *Port) start(id raft.ServerID, m wire.Message, timeout time.Duration, gone <-chan struct{}, finish func(*call)) error {
	to, err := p.ids.parse(id)
	if err != nil {
		return err
	}
	peer, err := p.mux.peer(to.Node)
	if err != nil {
		return err
	}
	l := peer.control
	if m.Kind == wire.MessageAppend {
		l = peer.appends
	}
	return l.enqueue(&call{
		port: p, to: to, id: id, message: m, deadline: time.Now().Add(timeout), gone: gone, finish: finish,
	})
}

// roundTrip sends a message and waits for the response.
func (p *Port) do(id raft.ServerID, m wire.Message, timeout time.Duration) (wire.Answer, error) {
	done := make(chan *call, 1)
	err := p.start(id, m, timeout, nil, func(c *call) { done <- c })
	if err != nil {
		return wire.Answer{}, err
	}
	c := <-done
	return c.answer, c.err
}

var errDeposed = errors.New("cluster: raft call: the replica is in a newer term")

// AppendEntries implements raft.Transport. It truncates args.Entries to the size limit in place,
// because Raft reads args afterwards to learn which entries were sent.
//
// A heartbeat response with a newer term becomes an error. Otherwise Raft would count it as
// follower contact, and a deposed leader would keep leading, and denying votes, until its next
// append.
func (p *Port) AppendEntries(id raft.ServerID, _ raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	timeout := p.mux.cfg.Timeout
	beat := wire.IsHeartbeat(args)
	if !beat {
		timeout = appendTimeout
		args.Entries = wire.FirstEntries(args.Entries)
	}
	answer, err := p.do(id, wire.MessageOfAppend(args), timeout)
	if err == nil && beat && answer.Term > args.Term {
		err = errDeposed
	}
	if err != nil {
		return err
	}
	*resp = answer.Append()
	return nil
}

// RequestVote implements raft.Transport. The leadership transfer flag makes voters ignore their
// current leader, so it is sent only in the term that a ticket authorized.
func (p *Port) RequestVote(id raft.ServerID, _ raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if p.silent() {
		return errSilent
	}
	p.pledge.voted(p.id)
	answer, err := p.do(id, wire.Message{
		Kind: wire.MessageVote, Term: args.Term, Index: args.LastLogIndex, At: args.LastLogTerm,
		Transfer: args.LeadershipTransfer && args.Term == p.elected.Load(),
	}, p.mux.cfg.Timeout)
	if err != nil {
		return err
	}
	*resp = raft.RequestVoteResponse{Term: answer.Term, Granted: answer.OK}
	return nil
}

// errStalled keeps a stalled replica from campaigning.
var errSilent = errors.New("cluster: raft RPC: this replica is stalled")

// AppendEntriesPipeline implements raft.Transport.
func (p *Port) AppendEntriesPipeline(id raft.ServerID, _ raft.ServerAddress) (raft.AppendPipeline, error) {
	return newAppendPipeline(p, id), nil
}

// InstallSnapshot implements raft.Transport.
func (p *Port) InstallSnapshot(id raft.ServerID, _ raft.ServerAddress, args *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	start := time.Now()
	answer, err := p.sendSnapshot(id, wire.Message{
		Kind: wire.MessageSnapshot, Term: args.Term, Index: args.LastLogIndex, At: args.LastLogTerm,
		Snapshot: wire.SnapshotHead{
			Version: args.SnapshotVersion, Configuration: args.Configuration,
			ConfiguredAt: args.ConfigurationIndex, Size: args.Size,
		},
	}, data)
	if shard, ok := p.group.Shard(); ok {
		told := err
		if err == nil && !answer.OK {
			told = errSnapshotRefused
		}
		p.mux.cfg.SnapshotSent(shard, args.Size, time.Since(start), told)
	}
	if err != nil {
		return err
	}
	*resp = raft.InstallSnapshotResponse{Term: answer.Term, Success: answer.OK}
	return nil
}

// Close implements raft.WithClose. It unregisters the replica and rejects its queued requests.
func (p *Port) Close() error {
	p.mux.ports[p.group].CompareAndSwap(p, nil)
	p.closer.Do(p.receiver.close)
	return nil
}
