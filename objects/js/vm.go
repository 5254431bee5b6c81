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

// vm is a JavaScript heap in which objects or Worker requests run one script. The second group of
// fields, from js to counted, may be used only while holding vm.lock.
type vm struct {
	script *Script
	slot   *atomic.Pointer[vm] // the pool entry; cleared when the VM retires
	lock   chan struct{}       // held during a turn
	busy   atomic.Int64        // the value of Runtime.age when the current turn began, or 0 if idle

	js              *engine.VM
	web             *web.API
	classes         preludeEntryPoints
	targets         targetEntryPoints
	exports         engine.Value
	env             engine.Value
	turn            *turn
	lastTurnOwnerID int64
	counted         int64 // the heap size last reported to the budget

	mu         sync.Mutex // guards the following fields
	turnOwners map[turnOwner]struct{}
	closing    bool     // no turn owner may join
	cleanups   []func() // run before the next turn
}

type preludeEntryPoints struct {
	construct, serve, namespace, files, rpc, memberOf, toJSON, parseJSON engine.Value

	store, scheduled, service, serviceFetch, serviceRPC engine.Value

	context, stub *engine.ObjectTemplate
}

func (v *vm) nextTurnOwnerID() int64 {
	v.lastTurnOwnerID++
	return v.lastTurnOwnerID
}

// acquire locks the VM for a turn. Waiting does not count against the handler timeout. p may be nil
// only while the VM loads.
func (v *vm) acquire(ctx context.Context, p turnOwner) error {
	select {
	case v.lock <- struct{}{}:
	default:
		entered := false
		if err := p.suspend(ctx, func() { entered = v.awaitLock() }); err != nil {
			if entered {
				<-v.lock
			}
			return err
		}
		if !entered {
			v.terminateIfStuck()
			return ErrBusy
		}
	}
	v.busy.Store(int64(v.script.runtime.age()))
	v.runCleanups()
	return nil
}

// awaitLock reports whether it got the lock within vmWaitTimeout.
func (v *vm) awaitLock() bool {
	late := time.NewTimer(vmWaitTimeout)
	defer late.Stop()
	select {
	case v.lock <- struct{}{}:
		return true
	case <-late.C:
		return false
	}
}

// tryCleanup runs the queued cleanups unless a turn holds the VM.
func (v *vm) tryCleanup() {
	select {
	case v.lock <- struct{}{}:
		v.runCleanups() // harmless in a closed VM
		<-v.lock
	default:
	}
}

// release ends a turn. It also runs when State.Abort exits the goroutine. The argument exhausted is
// the error that the VM already had before the turn, or nil.
func (v *vm) release(exhausted error) {
	rt, size := v.script.runtime, v.js.Memory()
	changed := v.turn.turnOwner != nil && max(size-v.counted, v.counted-size) >= heapStep
	if changed {
		v.counted = size
		rt.heaps.count(v, size)
	}
	loads, condemned := v.turn.turnOwner == nil, v.js.Err()
	if errors.Is(condemned, engine.ErrBroken) && !loads { // act now, or the next turn would be blamed for the failure
		v.terminate(fmt.Errorf("the VM of the script has failed: %w", condemned), v.turn.turnOwner)
	}
	v.turn.free()
	v.turn = nil
	v.busy.Store(0)
	<-v.lock
	switch {
	case loads: // newVM closes the VM if loading fails
	case errors.Is(condemned, engine.ErrBroken):
	case condemned != nil && exhausted == nil:
		v.drain()
	}
	if changed {
		rt.shed()
	}
}

// retire removes the VM from the pool, and returns the objects or Worker requests that still use
// it. The VM closes when the last of them ends.
func (v *vm) retire() []turnOwner {
	v.slot.CompareAndSwap(v, nil)
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Collect(maps.Keys(v.turnOwners))
}

// drain retires a working VM and restarts its objects once their running handlers finish.
func (v *vm) drain() {
	for _, member := range v.retire() {
		if o, ok := member.(*object); ok {
			o.state.Reload()
		} else {
			time.AfterFunc(waitUntilTimeout, func() { member.fail(ErrMemory) }) // a Worker request could otherwise stream forever
		}
	}
	v.removeTurnOwner(nil) // closes the VM if it is already empty
}

// terminate ends every object and Worker request in the VM except culprit. The culprit fails
// separately, when its turn returns an error.
func (v *vm) terminate(cause error, culprit turnOwner) {
	for _, member := range v.retire() {
		if member != culprit {
			member.fail(cause)
		}
	}
}

// terminateIfStuck terminates the VM if a turn has run far past its CPU limit. This can happen
// because a few built-in functions cannot be interrupted.
func (v *vm) terminateIfStuck() {
	if v.busyFor() > 2*v.script.cpu()+handlerGrace {
		v.terminate(ErrCPU, nil)
	}
}

// busyFor returns how long the current turn has run, or 0.
func (v *vm) busyFor() time.Duration {
	if began := v.busy.Load(); began != 0 {
		return v.script.runtime.age() - time.Duration(began)
	}
	return 0
}

// addTurnOwner adds p to the VM. It reports false if the VM is about to close.
func (v *vm) addTurnOwner(p turnOwner) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.closing {
		v.turnOwners[p] = struct{}{}
	}
	return !v.closing
}

// removeTurnOwner removes p from the VM, and closes a retired VM that is now unused.
func (v *vm) removeTurnOwner(p turnOwner) {
	v.mu.Lock()
	delete(v.turnOwners, p)
	v.closing = v.closing || len(v.turnOwners) == 0 && v.slot.Load() != v
	over, dirty := v.closing, len(v.cleanups) > 0
	v.mu.Unlock()
	if over {
		v.script.discard(v)
	} else if dirty {
		v.tryCleanup()
	}
}

// deferCleanup queues f to run when the VM is next locked. f may only free JavaScript values.
func (v *vm) deferCleanup(f func()) {
	v.mu.Lock()
	v.cleanups = append(v.cleanups, f)
	v.mu.Unlock()
}

func (v *vm) runCleanups() {
	v.mu.Lock()
	left := v.cleanups
	v.cleanups = nil
	v.mu.Unlock()
	for _, f := range left {
		f()
	}
}

// close frees the VM, which must be unused.
func (v *vm) close() {
	v.lock <- struct{}{}
	defer func() { <-v.lock }()
	if v.web != nil {
		v.web.Close()
	}
	v.js.Close()
	v.script.runtime.heaps.count(v, 0)
}

func (s *Script) newVM(slot *atomic.Pointer[vm]) (*vm, error) {
	if s.runtime.heaps.full() {
		return nil, errHeaps
	}
	v := &vm{script: s, slot: slot, lock: make(chan struct{}, 1), turnOwners: make(map[turnOwner]struct{})}
	var err error
	v.js, err = engine.New(engine.Config{
		MemoryLimit: s.runtime.cfg.MemoryBytes, Scheduler: s.runtime.scheduler,
		Interrupt: v.interrupt, Import: s.find, Source: s.stacks.source, Unhandled: v.unhandled, Schedule: v.schedule,
	})
	if err != nil {
		return nil, fmt.Errorf("js: create a VM for %s: %w", s.bundle.Script, err)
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
