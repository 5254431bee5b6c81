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
type Transport struct {
	localReplica
	*rpcReceiver
	*leaderState

	mux       *Mux
	closer    sync.Once
	ids       replicaIDCache
	pipelines pipelineSet
	accessors atomic.Pointer[raftAccessors]
	ticket    atomic.Pointer[transferTicket] // for the next TimeoutNow; may be nil
}

// raftAccessors read the replica's Raft state. They may be called with locks held and must not
// block.
type raftAccessors struct {
	state         func() raft.RaftState
	term          func() uint64
	commitIndex   func() uint64
	appliedIndex  func() uint64
	leader        func() raft.ServerID
	lastContact   func() time.Time
	configuration func() raft.Configuration
}

func newTransport(m *Mux, group wire.GroupID, me replica.ID) *Transport {
	p := &Transport{localReplica: localReplica{group: group, me: me, id: me.ServerID()}, mux: m}
	p.rpcReceiver = newReceiver(&m.cfg, p.localReplica, &p.accessors)
	p.leaderState = newLeaderState(&m.cfg, p.id, &p.accessors)
	return p
}

// Attach connects the transport to its replica. Until then it rejects all incoming requests.
func (t *Transport) Attach(r *raft.Raft) {
	t.accessors.Store(&raftAccessors{
		state: r.State,
		term:  r.CurrentTerm,
		leader: func() raft.ServerID {
			_, id := r.LeaderWithID()
			return id
		},
		commitIndex:   r.CommitIndex,
		appliedIndex:  r.AppliedIndex,
		lastContact:   r.LastContact,
		configuration: func() raft.Configuration { return r.GetConfiguration().Configuration() },
	})
}

// start addresses and queues an RPC. If it returns nil, c.finish is called exactly once.
func (t *Transport) start(c *outboundRPC, timeout time.Duration) (err error) {
	c.transport, c.deadline = t, time.Now().Add(timeout)
	if c.to, err = t.ids.parse(c.id); err != nil {
		return err
	}
	peer, err := t.mux.peer(c.to.Node)
	if err != nil {
		return err
	}
	if c.message.Kind == wire.MessageAppend {
		return peer.appends.enqueue(c)
	}
	return peer.control.enqueue(c)
}

func (t *Transport) roundTrip(id raft.ServerID, m wire.Message, timeout time.Duration) (wire.Response, error) {
	done := make(chan *outboundRPC, 1)
	err := t.start(&outboundRPC{id: id, message: m, finish: func(c *outboundRPC) { done <- c }}, timeout)
	if err != nil {
		return wire.Response{}, err
	}
	c := <-done
	return c.response, c.err
}

var errDeposed = errors.New("cluster: raft RPC: the replica is in a newer term")

// AppendEntries implements raft.Transport. It truncates args.Entries to the size limit in place,
// because Raft reads args afterwards to learn which entries were sent.
//
// A heartbeat call may stand for many heartbeats; see heldHeartbeat.
//
// If the response to a heartbeat has a newer term, AppendEntries returns an error. Otherwise Raft
// would count the response as contact with a follower. A deposed leader would then not step down
// until its next append, and would deny votes in the meantime.
func (t *Transport) AppendEntries(id raft.ServerID, _ raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	timeout := t.mux.cfg.Timeout
	beat := wire.IsHeartbeat(args)
	m := wire.MessageOfAppend(args)
	if !beat {
		timeout = appendTimeout
		args.Entries = wire.FirstEntries(args.Entries)
		m = t.withHistory(wire.MessageOfAppend(args))
	}
	reply, err := t.roundTrip(id, m, timeout)
	if beat && reply.Rejected == wire.RejectNeedHistory { // a heartbeat frame has no room for it
		reply, err = t.roundTrip(id, wire.Message{Kind: wire.MessageAppend, Term: args.Term, History: t.encodeHistory(args.Term)}, timeout)
	}
	if err == nil && beat && reply.Term > args.Term {
		err = errDeposed
	}
	if err != nil {
		return err
	}
	*resp = reply.Append()
	return nil
}

// RequestVote implements raft.Transport. The leadership transfer flag makes voters ignore their
// current leader. It is therefore sent only if a valid transfer ticket started this election.
func (t *Transport) RequestVote(id raft.ServerID, _ raft.ServerAddress, args *raft.RequestVoteRequest,
	resp *raft.RequestVoteResponse,
) error {
	if t.stalled() {
		return errStalled
	}
	t.reservation.voted(t.id)
	reply, err := t.roundTrip(id, t.withHistory(wire.Message{
		Kind: wire.MessageVote, Term: args.Term, Index: args.LastLogIndex, LogTerm: args.LastLogTerm,
		Transfer: args.LeadershipTransfer && args.Term == t.transferTerm.Load(),
	}), t.mux.cfg.Timeout)
	if err != nil {
		return err
	}
	*resp = raft.RequestVoteResponse{Term: reply.Term, Granted: reply.OK}
	return nil
}

// errStalled keeps a stalled replica from campaigning.
var errStalled = errors.New("cluster: raft RPC: this replica is stalled")

// AppendEntriesPipeline implements raft.Transport.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, _ raft.ServerAddress) (raft.AppendPipeline, error) {
	p := newAppendPipeline(t, id)
	t.pipelines.add(p)
	return p, nil
}

// InstallSnapshot implements raft.Transport. A size of 0 means that the length of data is unknown.
func (t *Transport) InstallSnapshot(id raft.ServerID, _ raft.ServerAddress, args *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	start := time.Now()
	reply, sent, err := t.sendSnapshot(id, t.withHistory(wire.Message{
		Kind: wire.MessageSnapshot, Term: args.Term, Index: args.LastLogIndex, LogTerm: args.LastLogTerm,
		Snapshot: wire.SnapshotHeader{
			Version: args.SnapshotVersion, Configuration: args.Configuration, ConfigurationIndex: args.ConfigurationIndex,
		},
	}), data, args.Size)
	if shard, ok := t.group.Shard(); ok {
		reported := err
		if err == nil && !reply.OK {
			reported = errSnapshotRejected
		}
		t.mux.cfg.SnapshotSent(shard, sent, time.Since(start), reported)
	}
	if err != nil {
		return err
	}
	*resp = raft.InstallSnapshotResponse{Term: reply.Term, Success: reply.OK}
	return nil
}

// Close implements raft.WithClose. It unregisters the replica and rejects its queued requests.
func (t *Transport) Close() error {
	t.mux.transports[t.group].CompareAndSwap(t, nil)
	t.closer.Do(t.rpcReceiver.close)
	return nil
}

// localReplica identifies the replica that a Transport serves.
type localReplica struct {
	group wire.GroupID
	me    replica.ID
	id    raft.ServerID // the same replica, as a Raft server ID
}

// LocalAddr implements raft.Transport.
func (i localReplica) LocalAddr() raft.ServerAddress { return i.me.Address() }

// EncodePeer returns the full replica ID, so that a stored vote distinguishes successive replicas
// on the same node.
func (i localReplica) EncodePeer(id raft.ServerID, _ raft.ServerAddress) []byte { return []byte(id) }

// DecodePeer returns the address of a replica that EncodePeer has written.
func (i localReplica) DecodePeer(data []byte) raft.ServerAddress { return raft.ServerAddress(data) }

// maxKnownReplicas limits the per-replica maps of a Transport.
const maxKnownReplicas = 64

type replicaIDCache struct {
	mu    sync.Mutex // guards the following field
	known map[raft.ServerID]replica.ID
}

func (p *replicaIDCache) parse(id raft.ServerID) (replica.ID, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r, ok := p.known[id]; ok {
		return r, nil
	}
	r, err := replica.Parse(id)
	if err != nil {
		return replica.ID{}, err
	}
	if len(p.known) == maxKnownReplicas {
		clear(p.known)
	}
	if p.known == nil {
		p.known = make(map[raft.ServerID]replica.ID)
	}
	p.known[id] = r
	return r, nil
}
