package group

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/holdfast-dev/holdfast/cluster/fault"
)

// withStalledQuorum runs test on a leader that cannot commit although a quorum is reachable: one
// follower is down and the disk of the other hangs.
func withStalledQuorum(t *testing.T, test func(t *testing.T, leader *Group, epoch uint64)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		q := newTestShard(t, 3, fault.Set{})
		defer q.close()
		var hung [3]atomic.Bool
		resume := make(chan struct{})
		defer close(resume)
		for i, n := range q.nodes {
			n.fs = errorfs.Wrap(n.fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileSyncData && hung[i].Load() {
					<-resume
				}
				return nil
			}))
			q.run(i, q.configuration(3))
		}
		at, epoch := q.owner(-1)
		q.settled()
		q.stop((at + 1) % 3)
		hung[(at+2)%3].Store(true)
		test(t, q.nodes[at].group.Load(), epoch)
	})
}

func receiveWithin(t *testing.T, limit time.Duration, what string, result <-chan error) error {
	t.Helper()
	select {
	case err := <-result:
		return err
	case <-time.After(limit):
		t.Fatalf("%s has not finished after %v", what, limit)
		return nil
	}
}

func TestLeaderStepsDownWhenFollowerDiskHangs(t *testing.T) {
	withStalledQuorum(t, func(t *testing.T, leader *Group, epoch uint64) {
		t.Helper()
		written := make(chan error, 1)
		leader.Propose(epoch, []byte("x"), func(err error) { written <- err })
		if err := receiveWithin(t, 12*time.Second, "the write", written); !errors.Is(err, ErrUnknown) {
			t.Errorf("write = %v, want ErrUnknown", err)
		}
		if state := leader.Status().State; state == "Leader" {
			t.Error("the replica still leads a group that cannot commit")
		}
	})
}

func TestCloseDoesNotWaitForStalledQuorum(t *testing.T) {
	// The delays make Close run once before and once after the leader loop starts waiting for the
	// oldest entry.
	for _, delay := range []time.Duration{time.Millisecond, 3 * watchPeriod} {
		withStalledQuorum(t, func(t *testing.T, leader *Group, epoch uint64) {
			t.Helper()
			written, changed, closed := make(chan error, 1), make(chan error, 2), make(chan error, 1)
			leader.Propose(epoch, []byte("x"), func(err error) { written <- err })
			for range cap(changed) { // the first change waits to commit, and the second waits behind it
				go func() {
					changed <- leader.Change(context.Background(), MembershipChange{Kind: stepAdd, Replica: "n9/0000000000000009/9", Ownership: epoch})
				}()
			}
			time.Sleep(delay)
			go func() { leader.Close(); close(closed) }()
			if err := receiveWithin(t, 3*time.Second, "Close", closed); err != nil {
				t.Error(err)
			}
			if err := receiveWithin(t, time.Millisecond, "the write", written); !errors.Is(err, ErrUnknown) {
				t.Errorf("write = %v, want ErrUnknown", err)
			}
			for range cap(changed) {
				if receiveWithin(t, time.Millisecond, "Change", changed) == nil {
					t.Error("Change succeeded without a quorum")
				}
			}
		})
	}
}
