package engine

import (
	"slices"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// Promise returns a new promise and the functions that settle it.
func (vm *VM) Promise() (promise, resolve, reject Value) {
	if !vm.usable() {
		return promise, resolve, reject
	}
	functions := vm.c.out
	promise = vm.made(lib.XJS_NewPromiseCapability(vm.c.tls, vm.c.context, functions))
	if promise.IsUndefined() {
		return promise, resolve, reject
	}
	resolve = vm.value(*(*lib.TJSValue)(pointer(functions)))
	reject = vm.value(*(*lib.TJSValue)(pointer(functions + valueSize)))
	return promise, resolve, reject
}

// Resolved returns a promise that is fulfilled with value, which it takes over. Unlike Promise.resolve it does not look for a
// method then, and makes no functions to settle it.
func (vm *VM) Resolved(value Value) Value {
	if !vm.usable() {
		return Value{}
	}
	promise := vm.made(lib.XJS_NewObjectClass(vm.c.tls, vm.c.context, lib.EJS_CLASS_PROMISE))
	address := uintptr(0)
	if !promise.IsUndefined() {
		address = lib.Xjs_malloc_rt(vm.c.tls, vm.c.runtime, lib.Tsize_t(unsafe.Sizeof(lib.TJSPromiseData{})))
	}
	if address == 0 {
		promise.Free()
		value.Free()
		vm.turn.fault = ErrMemory
		return Value{}
	}
	data := (*lib.TJSPromiseData)(pointer(address))
	*data = lib.TJSPromiseData{Fpromise_state: lib.EJS_PROMISE_FULFILLED, Fpromise_result: value.js()}
	for i := range data.Fpromise_reactions {
		head := uintptr(unsafe.Pointer(&data.Fpromise_reactions[i]))
		data.Fpromise_reactions[i] = lib.Tlist_head{Fprev: head, Fnext: head}
	}
	lib.XJS_SetOpaque(vm.c.tls, promise.js(), address)
	return promise
}

// watcher waits for a promise by two handles, one for each outcome.
type watcher struct {
	tell    func(PromiseState, Value) // nil once it was called
	handles int                       // that the engine has not freed
}

// release notes that a handle is gone, and reports whether that leaves the watcher waiting for ever.
func (w *watcher) release() bool {
	w.handles--
	return w.handles == 0 && w.tell != nil
}

func (w *watcher) handle(vm *VM, state PromiseState) Value {
	return vm.Handle(w, func(_ Value, args []Value) (Value, error) {
		tell := w.tell
		w.tell = nil
		tell(state, args[0])
		return Value{}, nil
	})
}

// Watch has tell called once, during a later Drain, with the outcome of a promise; it borrows the value. The state is Pending if
// the promise was freed, since nothing was left that could settle it.
func (v Value) Watch(tell func(PromiseState, Value)) error {
	w := &watcher{tell: tell, handles: 2}
	fulfilled, rejected := w.handle(v.vm, Fulfilled), w.handle(v.vm, Rejected)
	derived, err := v.vm.builtin.then.Call(v, fulfilled, rejected)
	derived.Free()
	fulfilled.Free()
	rejected.Free()
	return err
}

// PromiseState is how far a promise is.
type PromiseState int

// The states.
const (
	NoPromise PromiseState = iota
	Pending
	Fulfilled
	Rejected
)

// State returns the state of a promise, and its value or the reason of its rejection.
func (v Value) State() (PromiseState, Value) {
	if !v.IsObject() || !v.vm.usable() {
		return NoPromise, Value{}
	}
	state := PromiseState(lib.XJS_PromiseState(v.vm.c.tls, v.vm.c.context, v.js()) + 1)
	if state <= Pending {
		return state, Value{}
	}
	return state, v.vm.value(lib.XJS_PromiseResult(v.vm.c.tls, v.vm.c.context, v.js()))
}

// Drain runs the jobs that wait, such as what follows an await, and those that they leave, until there is none. Then it tells
// Config.Unhandled about rejections. If JavaScript is ended meanwhile, the jobs left are dropped: they never run.
func (vm *VM) Drain() (err error) {
	if !vm.usable() || vm.turn.ended != nil || vm.turn.fault != nil || vm.HasJobs() {
		err = vm.runJobs()
	}
	vm.tellRejected()
	for err == nil && len(vm.hosts.orphans) > 0 {
		orphan := vm.hosts.orphans[0]
		vm.hosts.orphans = vm.hosts.orphans[1:]
		orphan.tell(Pending, Value{})
	}
	return err
}

func (vm *VM) runJobs() error {
	_, err := vm.execute(func() lib.TJSValue {
		for vm.turn.ended == nil && vm.HasJobs() {
			if vm.enterNextJob() && lib.XJS_ExecutePendingJob(vm.c.tls, vm.c.runtime, 0) < 0 {
				// What a job throws has nobody to go to, as an error in a FinalizationRegistry's callback.
				vm.rejected = append(vm.rejected, rejection{reason: vm.value(lib.XJS_GetException(vm.c.tls, vm.c.context))})
			}
		}
		return Undefined().js()
	})
	return err
}

// HasJobs reports whether Drain has something to do.
func (vm *VM) HasJobs() bool {
	return vm.usable() && lib.XJS_IsJobPending(vm.c.tls, vm.c.runtime) != 0
}

// forgetJobs discards the queued jobs of an interrupted turn, except those that Config.Schedule takes.
func (vm *VM) forgetJobs() {
	for vm.HasJobs() {
		if job := (Job{vm, listNode(vm.jobList()).Fnext}); vm.enterNextJob() {
			listRemove(job.address)
			job.Free()
		}
	}
}

// rejection is a promise that was rejected while nobody listened.
type rejection struct{ promise, reason Value }

// track is told by the engine when a promise is rejected without a handler, and when it gets one later.
func (vm *VM) track(_ *libc.TLS, _ uintptr, promise, reason lib.TJSValue, handled int32, _ uintptr) {
	p := vm.value(promise)
	if handled == 0 {
		vm.rejected = append(vm.rejected, rejection{p.Dup(), vm.value(reason).Dup()})
		return
	}
	vm.rejected = slices.DeleteFunc(vm.rejected, func(r rejection) bool {
		if !r.promise.Is(p) {
			return false
		}
		r.promise.Free()
		r.reason.Free()
		return true
	})
}

func (vm *VM) tellRejected() {
	rejected := vm.rejected
	vm.rejected = nil
	for _, r := range rejected {
		if vm.config.Unhandled != nil && vm.turn.ended == nil {
			vm.config.Unhandled(r.reason)
		}
		r.promise.Free()
		r.reason.Free()
	}
}
