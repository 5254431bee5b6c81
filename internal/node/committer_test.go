package node

import (
	"errors"
	"fmt"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/placement"
)

func TestToActorError(t *testing.T) {
	all := []error{actor.ErrNotOwner, actor.ErrOverloaded, actor.ErrStorageFull, actor.ErrRejected, actor.ErrOutcomeUnknown}
	tests := []struct {
		err  error
		want error
	}{
		{group.ErrNotOwner, actor.ErrNotOwner},
		{group.ErrOverloaded, actor.ErrOverloaded},
		{group.ErrStorageFull, actor.ErrStorageFull},
		{group.ErrRejected, actor.ErrRejected},
		{group.ErrTooLarge, actor.ErrRejected},
		{group.ErrUnknown, actor.ErrOutcomeUnknown},
		{cluster.ErrClosed, actor.ErrOutcomeUnknown},
		{errors.New("anything else"), actor.ErrOutcomeUnknown},
	}
	for _, test := range tests {
		for _, err := range []error{test.err, fmt.Errorf("wrapped: %w", test.err)} {
			got := toActorError(err)
			if !errors.Is(got, test.err) {
				t.Errorf("toActorError(%v) = %v, want it to wrap the cause", err, got)
			}
			for _, sentinel := range all {
				if is, want := errors.Is(got, sentinel), sentinel == test.want; is != want { //nolint:errorlint // identity is intended
					t.Errorf("errors.Is(toActorError(%v), %v) = %v, want %v", err, sentinel, is, want)
				}
			}
		}
	}
	if err := toActorError(nil); err != nil {
		t.Errorf("toActorError(nil) = %v, want nil", err)
	}
}

// recordingNode remembers which shard it was asked about.
type recordingNode struct {
	shard placement.ShardID
	err   error
}

func (n *recordingNode) ObjectOwnership([32]byte) (uint64, error) {
	return 7, n.err
}

func (n *recordingNode) Propose(shard placement.ShardID, _ uint64, _ []byte, done func(error)) {
	n.shard = shard
	done(n.err)
}

func (n *recordingNode) Confirm(shard placement.ShardID, _ uint64) error {
	n.shard = shard
	return n.err
}

func (n *recordingNode) Prove(shard placement.ShardID, _ uint64, done func(error)) {
	n.shard = shard
	done(n.err)
}

// leaselessNode can confirm ownership only asynchronously.
type leaselessNode struct {
	recordingNode
	asked []func(error)
}

func (n *leaselessNode) Confirm(placement.ShardID, uint64) error { return group.ErrNotOwner }

func (n *leaselessNode) Prove(_ placement.ShardID, _ uint64, done func(error)) {
	n.asked = append(n.asked, done)
}

func TestCommitterWithoutALeaseWaitsForAProof(t *testing.T) {
	node := &leaselessNode{}
	var responses []error
	for range 2 {
		raftCommitter{node: node, shardOf: shardAmong(4)}.Prove(actor.ID{}, 7, func(err error) { responses = append(responses, err) })
	}
	if len(responses) != 0 || len(node.asked) != 2 {
		t.Fatalf("responses %v after %d proofs, want none after 2", responses, len(node.asked))
	}
	node.asked[0](nil)
	node.asked[1](group.ErrRejected)
	if len(responses) != 2 || responses[0] != nil || !errors.Is(responses[1], actor.ErrRejected) {
		t.Errorf("responses %v, want nil and ErrRejected", responses)
	}
}

func TestCommitterWithALeaseAllocatesNothing(t *testing.T) {
	c := raftCommitter{node: &recordingNode{}, shardOf: shardAmong(4)}
	done := func(error) {}
	if n := testing.AllocsPerRun(100, func() { c.Prove(actor.ID{}, 7, done) }); n != 0 {
		t.Errorf("Prove allocates %v times, want 0", n)
	}
}

func shardAmong(shards int) func([32]byte) placement.ShardID {
	return func(object [32]byte) placement.ShardID { return placement.ShardOf(object, shards) }
}

func TestCommitterFindsShard(t *testing.T) {
	const shards = 32
	node := &recordingNode{err: group.ErrNotOwner}
	c := raftCommitter{node: node, shardOf: shardAmong(shards)}
	for first := range 2 * shards {
		object := actor.ID{7: byte(first)}
		want := placement.ShardID(first % shards)
		calls := map[string]func() error{
			"Commit": func() (err error) {
				c.Commit(object, 7, nil, func(e error) { err = e })
				return err
			},
			"Prove": func() (err error) { c.Prove(object, 7, func(e error) { err = e }); return err },
		}
		for name, call := range calls {
			node.shard = shards
			if err := call(); !errors.Is(err, actor.ErrNotOwner) {
				t.Errorf("%s(%v) = %v, want %v", name, object, err, actor.ErrNotOwner)
			}
			if node.shard != want {
				t.Errorf("%s(%v) asked shard %d, want %d", name, object, node.shard, want)
			}
		}
	}
}
