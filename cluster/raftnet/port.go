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

// Port is the raft.Transport of one replica: what it asks others, what others ask it, and
// what it knows of them while it leads. The library makes it shut down with the replica.
type Port struct {
	identity // fixed, as the following
	*receiver
	*leadership

	mux    *Mux
	closer sync.Once
	ids    parsedIDs
	hooks  atomic.Pointer[hooks]
	ticket atomic.Pointer[heldTicket] // for the next TimeoutNow; nil: none
}

// hooks are what the transport has to know about the replica. None of them
// may block: some are called with locks held.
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

// Attach tells the port whose transport it is. Before that every request of
// others is refused.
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

// start hands the message to the lane. finish is called once if there is no error.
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

// do sends the message and waits for the answer.
func (p *Port) do(id raft.ServerID, m wire.Message, timeout time.Duration) (wire.Answer, error) {
	done := make(chan *call, 1)
	err := p.start(id, m, timeout, nil, func(c *call) { done <- c })
	if err != nil {
		return wire.Answer{}, err
	}
	c := <-done
	return c.answer, c.err
}

// errDeposed says that a replica which answers a heartbeat knows a newer term.
var errDeposed = errors.New("cluster: raft call: the replica is in a newer term")

// AppendEntries implements raft.Transport. It sends as many entries as one append
// may have and shortens args to them: the library looks there for what was sent.
//
// A heartbeat that meets a newer term is an error: the library would take the answer
// for contact with a follower, and a leader whom nobody follows would stay until its
// next append, and refuse its vote for as long.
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

// RequestVote implements raft.Transport. The mark that makes others vote although
// they have a leader is passed on only in the election for which that leader gave
// its consent.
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

// errSilent keeps a replica from standing for election that would have to fall
// silent as leader.
var errSilent = errors.New("cluster: raft call: this replica is silent")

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

// Close implements raft.WithClose: the replica is not here any more. It returns
// when nothing waits for the library.
func (p *Port) Close() error {
	p.mux.ports[p.group].CompareAndSwap(p, nil)
	p.closer.Do(p.receiver.close)
	return nil
}
