package host

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/record"
)

func TestLeaveClosesBarrierWhileDraining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		class := sizedClass("A", 1)
		s := &ShardOwnership{shardOf: func(object actor.ID) uint32 { return uint32(object[0]) }}
		s.activations = newTestTable(new([]*activation), class)
		s.activations.shardOf = s.shardOf
		act := mustBegin(t, s.activations, class, 1)
		act.host = &Host{runners: newRunnerPool(nil)}
		act.gate.open.add(&event{invocation: new(invocation), kind: events.Request, progress: eventProgress{began: act.host.runners.now()}})
		closing := make(chan struct{})
		entered := make(chan error)
		go func() {
			time.Sleep(10 * time.Millisecond)
			entered <- s.awaitBarrier(t.Context(), actor.ID{1}, true, closing)
		}()
		go func() {
			time.Sleep(100 * time.Millisecond)
			if s.blocked(actor.ID{2}, true) != nil {
				t.Error("a call to another shard has to wait")
			}
			act.mu.Lock()
			act.gate.open = unfinishedEventList{}
			act.mu.Unlock()
		}()
		began := time.Now()
		s.Leave(t.Context(), 1)
		if took := time.Since(began); took < 100*time.Millisecond || took > 100*time.Millisecond+2*closedPollInterval {
			t.Errorf("Leave took %v, want to the end of the call, 100ms", took)
		}
		select {
		case err := <-entered:
			t.Errorf("a new call was let in, %v, before Stay", err)
		default:
		}
		s.Stay(1)
		if err := <-entered; err != nil {
			t.Errorf("after Stay the new call gets %v, want nil", err)
		}
	})
}

func TestHandoverBarriers(t *testing.T) {
	var d handoverBarriers
	if !d.allOpen() || d.blocked(1, true) != nil {
		t.Error("a barrier is closed from the beginning")
	}
	d.close(1, true)
	clients := d.blocked(1, true)
	if clients == nil || d.blocked(1, false) != nil || d.blocked(2, true) != nil {
		t.Error("only clients' calls to the shard have to wait")
	}
	d.close(1, true)
	select {
	case <-clients:
		t.Error("there is news although nothing has changed")
	default:
	}
	d.close(1, false)
	<-clients
	all := d.blocked(1, false)
	if all == nil {
		t.Error("objects' calls do not have to wait")
	}
	d.open(1)
	<-all
	if d.open(1); !d.allOpen() {
		t.Error("a barrier is closed in the end")
	}
}

func TestBarrierWaitEnds(t *testing.T) {
	s := &ShardOwnership{shardOf: func(actor.ID) uint32 { return 1 }}
	s.barriers.close(1, false)
	closing := make(chan struct{})
	left, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.awaitBarrier(left, actor.ID{}, true, closing); !errors.Is(err, actor.ErrCallerLeft) {
		t.Errorf("a caller that has left gets %v, want ErrCallerLeft", err)
	}
	close(closing)
	if err := s.awaitBarrier(t.Context(), actor.ID{}, true, closing); !errors.Is(err, actor.ErrClosing) {
		t.Errorf("a call to a node that stops gets %v, want ErrClosing", err)
	}
}

func TestClosesWaitForTheirObject(t *testing.T) {
	var u undeliveredCloses
	yes, no := func() bool { return true }, func() bool { return false }
	first, second := record.NewSocketID(1, 1), record.NewSocketID(1, 2)
	u.add(actor.ID{1}, first, actor.CloseInfo{Code: 1000}, yes)
	u.add(actor.ID{1}, second, actor.CloseInfo{Code: 1001}, yes)
	u.add(actor.ID{2}, first, actor.CloseInfo{}, no)
	u.add(actor.ID{3}, first, actor.CloseInfo{}, yes)
	if got := u.count(); got != 3 {
		t.Errorf("%d closes are undelivered, want 3: another node owns object 2", got)
	}
	if got := u.take(actor.ID{1}); len(got) != 2 || got[second].Code != 1001 {
		t.Errorf("object 1 got %v, want both closes", got)
	}
	u.forget(func(object actor.ID) bool { return object == actor.ID{3} })
	if got := u.count(); got != 0 {
		t.Errorf("%d closes are left, want none", got)
	}
}

// The zero finishedAt must not count as a recent time on a host that has just started.
func TestHandoverWaitsOnlyForWorkOfFinishedHandlers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		act := &activation{host: &Host{runners: newRunnerPool(nil)}}
		ev := act.systemEvent()
		act.gate.open.add(ev)
		if waits, _ := drainStatus(act, time.Now(), false); waits {
			t.Error("the handover waits for work that no handler has left behind")
		}
		ev.finishedAt = act.host.runners.now()
		if waits, _ := drainStatus(act, time.Now(), false); !waits {
			t.Error("the handover does not wait for the work of a handler that has just finished")
		}
	})
}
