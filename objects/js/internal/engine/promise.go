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
	promise = vm.adopt(lib.XJS_NewPromiseCapability(vm.c.tls, vm.c.context, functions))
	if promise.IsUndefined() {
		return promise, resolve, reject
	}
	resolve = vm.value(*(*lib.TJSValue)(pointer(functions)))
	reject = vm.value(*(*lib.TJSValue)(pointer(functions + valueSize)))
	return promise, resolve, reject
}

// Resolved returns a promise fulfilled with value, and takes ownership of value. Unlike
// Promise.resolve, it does not follow thenables or allocate resolving functions.
func (vm *VM) Resolved(value Value) Value {
	if !vm.usable() {
		return Value{}
	}
	promise := vm.adopt(lib.XJS_NewObjectClass(vm.c.tls, vm.c.context, lib.EJS_CLASS_PROMISE))
	address := uintptr(0)
	if !promise.IsUndefined() {
		address = lib.Xjs_malloc_rt(vm.c.tls, vm.c.runtime, lib.Tsize_t(unsafe.Sizeof(lib.TJSPromiseData{})))
	}
	if address == 0 {
		promise.Free()
		value.Free()
		vm.turn.deferredErr = ErrMemory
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

// promiseWatcher observes a promise through two callbacks: one for fulfillment, one for rejection.
type promiseWatcher struct {
	notify  func(PromiseState, Value) // set to nil when the promise settles
	handles int                       // how many of the two callbacks have not been garbage collected
}

// release records that a callback was freed, and reports whether the promise can no longer settle.
func (w *promiseWatcher) release() bool {
	w.handles--
	return w.handles == 0 && w.notify != nil
}

func (w *promiseWatcher) handle(vm *VM, state PromiseState) Value {
	return vm.Handle(w, func(_ Value, args []Value) (Value, error) {
		notify := w.notify
		w.notify = nil
		notify(state, args[0])
		return Value{}, nil
	})
}

// Watch calls notify once, during a later Drain, with the outcome of a promise. notify borrows the
// value. The state is Pending if the promise was garbage collected without settling.
func (v Value) Watch(notify func(PromiseState, Value)) error {
	w := &promiseWatcher{notify: notify, handles: 2}
	fulfilled, rejected := w.handle(v.vm, Fulfilled), w.handle(v.vm, Rejected)
	derived, err := v.vm.intrinsics.then.Call(v, fulfilled, rejected)
	derived.Free()
	fulfilled.Free()
	rejected.Free()
	return err
}

// PromiseState is the state of a promise.
type PromiseState int

// The states of a promise. NoPromise means that the value is not a promise.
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

// Drain runs microtasks until none is left, and then reports unhandled rejections. If the turn is
// terminated, the remaining microtasks are discarded.
func (vm *VM) Drain() (err error) {
	if !vm.usable() || vm.turn.terminated != nil || vm.turn.deferredErr != nil || vm.HasJobs() {
		err = vm.runJobs()
	}
	vm.reportRejections()
	for err == nil && len(vm.hosts.orphans) > 0 {
		orphan := vm.hosts.orphans[0]
		vm.hosts.orphans = vm.hosts.orphans[1:]
		orphan.notify(Pending, Value{})
	}
	return err
}

func (vm *VM) runJobs() error {
	_, err := vm.execute(func() lib.TJSValue {
		for vm.turn.terminated == nil && vm.HasJobs() {
			if vm.enterNextJob() && lib.XJS_ExecutePendingJob(vm.c.tls, vm.c.runtime, 0) < 0 {
				// A job, such as a FinalizationRegistry callback, has no caller to throw to.
				vm.rejected = append(vm.rejected, unhandledRejection{reason: vm.value(lib.XJS_GetException(vm.c.tls, vm.c.context))})
			}
		}
		return Undefined().js()
	})
	return err
}

// HasJobs reports whether microtasks are pending.
func (vm *VM) HasJobs() bool {
	return vm.usable() && lib.XJS_IsJobPending(vm.c.tls, vm.c.runtime) != 0
}

// discardJobs drops the jobs of a terminated turn, except those that Config.Schedule takes.
func (vm *VM) discardJobs() {
	for vm.HasJobs() {
		if job := (PromiseJob{vm, listNode(vm.jobList()).Fnext}); vm.enterNextJob() {
			listRemove(job.address)
			job.Free()
		}
	}
}

type unhandledRejection struct{ promise, reason Value }

// trackRejection is called by QuickJS when a promise is rejected without a handler. It is called
// again if a handler is attached later.
func (vm *VM) trackRejection(_ *libc.TLS, _ uintptr, promise, reason lib.TJSValue, handled int32, _ uintptr) {
	p := vm.value(promise)
	if handled == 0 {
		vm.rejected = append(vm.rejected, unhandledRejection{p.Dup(), vm.value(reason).Dup()})
		return
	}
	vm.rejected = slices.DeleteFunc(vm.rejected, func(r unhandledRejection) bool {
		if !r.promise.Is(p) {
			return false
		}
		r.promise.Free()
		r.reason.Free()
		return true
	})
}

func (vm *VM) reportRejections() {
	rejected := vm.rejected
	vm.rejected = nil
	for _, r := range rejected {
		if vm.config.Unhandled != nil && vm.turn.terminated == nil {
			vm.config.Unhandled(r.reason)
		}
		r.promise.Free()
		r.reason.Free()
	}
}
