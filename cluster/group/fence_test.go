package group

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/spool"
)

// leaselessShard is a shard with three replicas on Raft's in-memory transport. It tests fencing and
// outcomes independently of package raftnet.
type leaselessShard struct {
	t          *testing.T
	groups     []*Group
	states     []*batchlist.State
	transports []*raft.InmemTransport
	dbs        []*raftlog.DB
}

func newLeaselessShard(t *testing.T, f fault.Set) *leaselessShard {
	t.Helper()
	tr := &leaselessShard{t: t}
	var all raft.Configuration
	var ids []replica.ID
	for i := range 3 {
		id := replica.ID{Node: fmt.Sprint("n", i), Number: uint64(i + 1)}
		ids = append(ids, id)
		all.Servers = append(all.Servers, id.Configuration().Servers...)
		_, transport := raft.NewInmemTransportWithTimeout(id.Address(), time.Second)
		tr.transports = append(tr.transports, transport)
	}
	for i := range 3 {
		tr.join(i)
		tr.open(ids[i], all, f)
	}
	return tr
}

// join connects replica i to the other replicas.
func (tr *leaselessShard) join(i int) {
	for j, other := range tr.transports {
		if i != j {
			tr.transports[i].Connect(other.LocalAddr(), other)
			other.Connect(tr.transports[i].LocalAddr(), tr.transports[i])
		}
	}
}

func (tr *leaselessShard) cut(i int) {
	tr.transports[i].DisconnectAll()
	for j, other := range tr.transports {
		if i != j {
			other.Disconnect(tr.transports[i].LocalAddr())
		}
	}
}

func (tr *leaselessShard) open(id replica.ID, all raft.Configuration, f fault.Set) {
	tr.t.Helper()
	fs, log := vfs.NewMem(), slog.New(slog.DiscardHandler)
	fatal := func(err error) { panic(err) }
	db, err := raftlog.Open(raftlog.Config{FS: fs, Path: "log", Directory: id.Directory, Create: true, Log: log, Fatal: fatal})
	if err != nil {
		tr.t.Fatal(err)
	}
	state := batchlist.Open(tr.t, fs, "state")
	host := &SharedResources{
		DB: db, Spool: spool.New(fs, "/", nil), State: state, Space: unlimitedSpace{}, Budget: NewInflightBudget(256 << 20),
		Rounds: newTestRounds(tr.t), Timeout: raftlib.DefaultHeartbeatTimeout, Log: log, Faults: f,
	}
	g, err := host.Open(Config{Me: id, Transport: tr.transports[len(tr.groups)], Bootstrap: all})
	if err != nil {
		tr.t.Fatal(err)
	}
	tr.groups, tr.states = append(tr.groups, g), append(tr.states, state)
	tr.dbs = append(tr.dbs, db)
}

func (tr *leaselessShard) close() {
	for i := range tr.groups {
		tr.groups[i].Close()
		if err := tr.dbs[i].Close(); err != nil {
			tr.t.Error(err)
		}
		tr.states[i].Close(tr.t)
	}
	for _, transport := range tr.transports {
		if err := transport.Close(); err != nil {
			tr.t.Error(err)
		}
	}
}

// owner waits until a replica claims ownership, and returns its index and epoch. It ignores the
// replica with the given index.
func (tr *leaselessShard) owner(except int) (int, uint64) {
	tr.t.Helper()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		for i, g := range tr.groups {
			if epoch, err := g.Ownership(); err == nil && i != except {
				return i, epoch
			}
		}
	}
	tr.t.Fatal("no owner after a minute")
	return 0, 0
}

// The owner is repeatedly partitioned with proposals in flight. Those proposals have an unknown
// outcome, but none of them is applied after the next epoch starts. All replicas converge.
func TestReplicatedFence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newLeaselessShard(t, fault.Set{})
		defer tr.close()
		h := batchlist.NewHistory(ErrRejected)
		var pending sync.WaitGroup
		propose := func(g *Group, epoch uint64, batch string) {
			pending.Add(1)
			note := h.Record(epoch, batch)
			g.Propose(epoch, []byte(batch), func(err error) { note(err); pending.Done() })
		}
		var unknown int
		except := -1
		for round := range 6 {
			at, epoch := tr.owner(except)
			g := tr.groups[at]
			for i := range 20 {
				propose(g, epoch, fmt.Sprintf("%d/%d", round, i))
			}
			pending.Wait()
			tr.cut(at)
			for i := range 5 {
				propose(g, epoch, fmt.Sprintf("%d/cut/%d", round, i))
			}
			if err := g.Confirm(epoch); !errors.Is(err, ErrNotOwner) {
				t.Errorf("confirm of an owner among three voters = %v, want ErrNotOwner: it has no lease", err)
			}
			pending.Wait() // Raft gives up when the leader's lease ends
			if _, err := g.Ownership(); !errors.Is(err, ErrNotOwner) {
				t.Errorf("ownership of a replica that was cut off = %v, want ErrNotOwner", err)
			}
			tr.owner(at)
			tr.join(at)
			except = -1
		}
		time.Sleep(5 * time.Second)
		for _, result := range h.Results {
			if errors.Is(result, ErrUnknown) {
				unknown++
			}
		}
		if unknown == 0 {
			t.Error("no outcome was unknown, although owners were cut off with proposals in flight")
		}
		for i, state := range tr.states {
			list, err := state.List(0)
			if err != nil {
				t.Fatal(err)
			}
			if err := h.Check(list); err != nil {
				t.Errorf("replica %d: %v", i, err)
			}
		}
	})
}

// transferTries is how often the transfer tests repeat. Depending on goroutine scheduling, a single
// transfer may not reject any proposal.
const transferTries = 20

// After a failed transfer Raft accepts proposals again in the same term. No proposal that follows a
// rejected one is applied, and a new epoch starts.
func TestFailedTransfer(t *testing.T) {
	rejected := 0
	for range transferTries {
		synctest.Test(t, func(t *testing.T) {
			h, err := failedTransfer(t, fault.Set{})
			if err != nil {
				t.Error(err)
			}
			for _, result := range h.Results {
				if errors.Is(result, raft.ErrLeadershipTransferInProgress) && errors.Is(result, ErrRejected) {
					rejected++
				}
			}
			if len(h.Results) != len(h.Proposed) {
				t.Errorf("%d of %d proposals have a result", len(h.Results), len(h.Proposed))
			}
		})
	}
	if rejected == 0 {
		t.Error("no proposal was rejected because of the transfer, so nothing was tested")
	}
}

// With the fence disabled, the scenario of TestFailedTransfer must fail. The term does not change
// in that scenario, so only the fence can detect a missing entry.
func TestFailedTransferDetectsMissingFence(t *testing.T) {
	needsFaults(t)
	found := false
	for range transferTries {
		synctest.Test(t, func(t *testing.T) {
			_, err := failedTransfer(t, fault.Of(fault.NoFence))
			found = found || err != nil
		})
		if found {
			return
		}
	}
	t.Error("check = nil for replicas that apply entries behind a lost one")
}

// failedTransfer proposes continuously during a failing transfer and checks the history.
func failedTransfer(t *testing.T, f fault.Set) (*batchlist.ProposalHistory, error) {
	t.Helper()
	tr := newLeaselessShard(t, f)
	defer tr.close()
	at, epoch := tr.owner(-1)
	g := tr.groups[at]
	target := (at + 1) % 3
	tr.transports[at].Disconnect(tr.transports[target].LocalAddr())
	transfer := g.raft.LeadershipTransferToServer(tr.groups[target].me.ServerID(), tr.groups[target].me.Address())
	h := batchlist.NewHistory(ErrRejected)
	for i := range 200 {
		if now, err := g.Ownership(); err == nil {
			epoch = now
		}
		g.Propose(epoch, []byte(fmt.Sprint(i)), h.Record(epoch, fmt.Sprint(i)))
		time.Sleep(5 * time.Millisecond)
	}
	if err := transfer.Error(); err == nil {
		t.Fatal("the transfer to a replica that cannot be reached succeeded")
	}
	tr.join(at)
	time.Sleep(5 * time.Second)
	list, err := tr.states[at].List(0)
	if err != nil {
		t.Fatal(err)
	}
	return h, h.Check(list)
}

func TestEpochsAreUnique(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newLeaselessShard(t, fault.Set{})
		defer tr.close()
		seen := map[uint64]bool{}
		except := -1
		for range 4 {
			at, epoch := tr.owner(except)
			if seen[epoch] {
				t.Errorf("ownership %d was given twice", epoch)
			}
			seen[epoch] = true
			if err := tr.groups[at].raft.LeadershipTransfer().Error(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			except = at
		}
	})
}

func TestFenceAdmit(t *testing.T) {
	now := fence{epoch: 10, term: 3, seq: 5}
	next := entry{kind: entryBatches, term: 3, epoch: 10, seq: 6}
	with := func(change func(*entry)) entry {
		e := next
		change(&e)
		return e
	}
	for _, tt := range []struct {
		name  string
		fence fence
		entry entry
		term  uint64 // of the log entry
		want  fence
		ok    bool
	}{
		{"next", now, next, 3, fence{10, 3, 6}, true},
		{"repeated", now, with(func(e *entry) { e.seq = 5 }), 3, now, false},
		{"after a lost one", now, with(func(e *entry) { e.seq = 7 }), 3, now, false},
		{"older ownership", now, with(func(e *entry) { e.epoch = 9 }), 3, now, false},
		{"ownership not opened", now, with(func(e *entry) { e.epoch = 11 }), 3, now, false},
		{"proposed in an older term", now, with(func(e *entry) { e.term = 2 }), 3, now, false},
		{"log term is another", now, next, 4, now, false},
		{"nothing opened", fence{}, entry{kind: entryBatches, term: 3, seq: 1}, 3, fence{}, false},
		{"open", now, entry{kind: entryOpen, term: 3}, 3, fence{20, 3, 0}, true},
		{"open of a later term", now, entry{kind: entryOpen, term: 4}, 4, fence{20, 4, 0}, true},
		{"open of an older term", now, entry{kind: entryOpen, term: 3}, 4, now, false},
		{"first after open", fence{20, 4, 0}, entry{kind: entryBatches, term: 4, epoch: 20, seq: 1}, 4, fence{20, 4, 1}, true},
		{"old one after open", fence{20, 3, 0}, next, 3, fence{20, 3, 0}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, ok := tt.fence.admit(tt.entry, 20, tt.term)
			if got != tt.want || ok != tt.ok {
				t.Errorf("admit = %+v, %v, want %+v, %v", got, ok, tt.want, tt.ok)
			}
		})
	}
}

func TestFenceCodec(t *testing.T) {
	for _, f := range []fence{{}, {1, 2, 3}, {1 << 63, 1<<64 - 1, 1}} {
		got, err := decodeFence(f.append(nil))
		if err != nil || got != f {
			t.Errorf("decodeFence(append(%+v)) = %+v, %v", f, got, err)
		}
	}
	if got, err := decodeFence(nil); err != nil || got != (fence{}) {
		t.Errorf("decodeFence(nil) = %+v, %v, want the zero fence", got, err)
	}
	for _, tt := range []struct {
		name string
		data []byte
		want error
	}{
		{"later version", []byte{2, 0, 0, 0}, codec.ErrUnknownVersion},
		{"short", []byte{1, 0, 0}, codec.ErrCorrupt},
		{"long", []byte{1, 0, 0, 0, 0}, codec.ErrCorrupt},
		{"overflow", []byte{1, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 1}, codec.ErrCorrupt},
	} {
		if _, err := decodeFence(tt.data); !errors.Is(err, tt.want) {
			t.Errorf("%s: decodeFence(%v) = %v, want %v", tt.name, tt.data, err, tt.want)
		}
	}
}
