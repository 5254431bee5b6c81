package raftlib

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// blockedStore blocks a new leader's first log write until resume is closed.
type blockedStore struct {
	*raft.InmemStore

	resume chan struct{}
}

func (s blockedStore) StoreLogs(logs []*raft.Log) error {
	<-s.resume
	return s.InmemStore.StoreLogs(logs)
}

// synctest fails this test if Wait blocks or leaks a goroutine.
func TestWaitAbandonsUnresolvedFutures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, snapshots := blockedStore{raft.NewInmemStore(), make(chan struct{})}, raft.NewInmemSnapshotStore()
		address, transport := raft.NewInmemTransport("a")
		if err := Bootstrap(store, snapshots, raft.Configuration{Servers: []raft.Server{{ID: "a", Address: address}}}); err != nil {
			t.Fatal(err)
		}
		r, err := Start(Config("a", time.Second, 0, slog.New(slog.DiscardHandler)), &raft.MockFSM{}, store, store, snapshots, transport)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		defer close(store.resume)
		<-r.LeaderCh()

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := r.WaitContext(ctx, r.LeadershipTransfer()); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("WaitContext = %v, want DeadlineExceeded", err)
		}
		time.AfterFunc(time.Second, r.Abort)
		for _, future := range []raft.Future{r.Apply(nil, 0), r.Barrier(0)} {
			if err := r.Wait(future); !errors.Is(err, raft.ErrRaftShutdown) {
				t.Errorf("Wait = %v, want ErrRaftShutdown", err)
			}
		}
	})
}
