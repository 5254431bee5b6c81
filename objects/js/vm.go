package js

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// vm is one JavaScript heap with a script in it, and the objects or calls that live there.
// Whoever has entered it may use the fields below lock.
type vm struct {
	script *Script
	slot   *atomic.Pointer[vm] // from which new objects take it; empty once it is to be replaced
	lock   chan struct{}       // one slot: taken by the turn that runs
	busy   atomic.Int64        // when the turn that runs began, by Runtime.age; 0: none runs

	js      *engine.VM
	web     *web.API
	classes prelude
	exports engine.Value
	env     engine.Value
	turn    *turn
	last    int64 // the newest number of a party
	counted int64 // the size of the heap, as the runtime knows it

	mu      sync.Mutex // guards the following fields
	members map[party]struct{}
	over    bool     // nobody may join any more
	left    []func() // that free what parties have left, before the next turn
}

// prelude has what prelude.js returns.
type prelude struct {
	construct, serve, namespace, files, rpc, toJSON, parseJSON engine.Value

	context, stub *engine.Mold
}

func (v *vm) nextNumber() int64 {
	v.last++
	return v.last
}

// enter takes the VM. A wait for others does not count as time of the party's event. Without a party there are no others yet.
func (v *vm) enter(ctx context.Context, p party) error {
	select {
	case v.lock <- struct{}{}:
	default:
		entered := false
		if err := p.suspend(ctx, func() { entered = v.queue() }); err != nil {
			if entered {
				<-v.lock
			}
			return err
		}
		if !entered {
			v.condemnStuck()
			return ErrBusy
		}
	}
	v.busy.Store(int64(v.script.runtime.age()))
	v.freeLeft()
	return nil
}

// queue waits for the VM, and reports whether it has got it.
func (v *vm) queue() bool {
	late := time.NewTimer(patience)
	defer late.Stop()
	select {
	case v.lock <- struct{}{}:
		return true
	case <-late.C:
		return false
	}
}

// tidy frees what parties have left, unless somebody uses the VM and will do so.
func (v *vm) tidy() {
	select {
	case v.lock <- struct{}{}:
		v.freeLeft() // of a closed VM that does nothing
		<-v.lock
	default:
	}
}

// leave lets the next turn in. It also runs when the goroutine ends, by State.Abort. worn is what was wrong with the VM
// before the turn.
func (v *vm) leave(worn error) {
	rt, size := v.script.runtime, v.js.Memory()
	changed := v.turn.party != nil && max(size-v.counted, v.counted-size) >= heapStep
	if changed {
		v.counted = size
		rt.heaps.count(v, size)
	}
	loads, condemned := v.turn.party == nil, v.js.Condemned()
	if errors.Is(condemned, engine.ErrBroken) && !loads { // before the next party can enter and take the blame
		v.condemn(fmt.Errorf("the VM of the script has failed: %w", condemned), v.turn.party)
	}
	v.turn.free()
	v.turn = nil
	v.busy.Store(0)
	<-v.lock
	switch {
	case loads: // whoever loads closes it after an error
	case errors.Is(condemned, engine.ErrBroken):
	case condemned != nil && worn == nil:
		v.vacate()
	}
	if changed {
		rt.shed()
	}
}

// retire has new parties live in another VM, and returns those that live here. The last of them closes it.
func (v *vm) retire() []party {
	v.slot.CompareAndSwap(v, nil)
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Collect(maps.Keys(v.members))
}

// vacate retires a VM that works, and has its objects move out when what they do is done.
func (v *vm) vacate() {
	for _, member := range v.retire() {
		if o, ok := member.(*object); ok {
			o.state.Renew()
		} else {
			time.AfterFunc(afterResponse, func() { member.fail(ErrMemory) }) // it may stream for ever
		}
	}
	v.part(nil) // there may be nobody to close it
}

// condemn ends all parties of the VM except the culprit, which fails with the error of its turn.
func (v *vm) condemn(cause error, culprit party) {
	for _, member := range v.retire() {
		if member != culprit {
			member.fail(cause)
		}
	}
}

// condemnStuck condemns a VM whose turn goes on although it was told to end: a few of the
// engine's own functions cannot be interrupted.
func (v *vm) condemnStuck() {
	if v.busyFor() > 2*v.script.cpu()+grace {
		v.condemn(ErrCPU, nil)
	}
}

// busyFor returns for how long the present turn has run, and 0 if there is none.
func (v *vm) busyFor() time.Duration {
	if began := v.busy.Load(); began != 0 {
		return v.script.runtime.age() - time.Duration(began)
	}
	return 0
}

// join has a party live here until it parts. It reports false if the VM is about to be closed.
func (v *vm) join(p party) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.over {
		v.members[p] = struct{}{}
	}
	return !v.over
}

// part notes that a party has ended. A VM that gets no new ones is closed after the last.
func (v *vm) part(p party) {
	v.mu.Lock()
	delete(v.members, p)
	v.over = v.over || len(v.members) == 0 && v.slot.Load() != v
	over, untidy := v.over, len(v.left) > 0
	v.mu.Unlock()
	if over {
		v.script.discard(v)
	} else if untidy {
		v.tidy()
	}
}

// later has f run when the VM is next used. It may only free values.
func (v *vm) later(f func()) {
	v.mu.Lock()
	v.left = append(v.left, f)
	v.mu.Unlock()
}

func (v *vm) freeLeft() {
	v.mu.Lock()
	left := v.left
	v.left = nil
	v.mu.Unlock()
	for _, f := range left {
		f()
	}
}

// close ends a VM in which nothing lives any more.
func (v *vm) close() {
	v.lock <- struct{}{}
	defer func() { <-v.lock }()
	if v.web != nil {
		v.web.Close()
	}
	v.js.Close()
	v.script.runtime.heaps.count(v, 0)
}

// newVM makes a VM and evaluates the script in it.
func (s *Script) newVM(slot *atomic.Pointer[vm]) (*vm, error) {
	if s.runtime.heaps.full() {
		return nil, errHeaps
	}
	v := &vm{script: s, slot: slot, lock: make(chan struct{}, 1), members: make(map[party]struct{})}
	var err error
	v.js, err = engine.New(engine.Config{
		MemoryLimit: s.runtime.cfg.MemoryBytes, Places: s.runtime.places,
		Interrupt: v.interrupt, Import: s.find, Unhandled: v.unhandled, Schedule: v.schedule,
	})
	if err != nil {
		return nil, fmt.Errorf("js: make a VM for %s: %w", s.bundle.Script, err)
	}
	var evaluated error
	err = v.do(context.Background(), nil, func() error {
		evaluated = v.load()
		return nil
	})
	if err == nil {
		err = evaluated
	}
	if err != nil {
		v.close()
		return nil, err
	}
	return v, nil
}
