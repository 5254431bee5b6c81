package engine

import (
	"slices"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// A Resolver settles a promise that Go has created. The caller must call exactly one of its methods,
// once.
//
// Unlike the Promise constructor, it creates only the resolving function that is needed, and only
// for the duration of the call. This saves two objects and their tags; see asynccontext.go.
type Resolver struct{ promise Value }

// Promise returns a new promise and its resolver.
func (vm *VM) Promise() (Value, Resolver) {
	promise := vm.newPromise(lib.EJS_PROMISE_PENDING, Value{})
	return promise, Resolver{promise.Dup()}
}

// Resolve resolves the promise, and takes ownership of value. It follows thenables.
func (r Resolver) Resolve(value Value) { r.settle(lib.EJS_CLASS_PROMISE_RESOLVE_FUNCTION, value) }

// Reject rejects the promise, and takes ownership of reason.
func (r Resolver) Reject(reason Value) { r.settle(lib.EJS_CLASS_PROMISE_REJECT_FUNCTION, reason) }

// Free leaves the promise pending forever.
func (r Resolver) Free() { r.promise.Free() }

func (r Resolver) settle(class lib.TJSClassID, value Value) {
	defer value.Free()
	defer r.Free()
	vm := r.promise.vm
	if vm == nil || !vm.usable() {
		return
	}
	prototype := (*lib.TJSContext)(pointer(vm.c.context)).Ffunction_proto
	function := vm.adopt(lib.XJS_NewObjectProtoClass(vm.c.tls, vm.c.context, prototype, class))
	defer function.Free()
	if function.IsUndefined() {
		return
	}
	data, resolved, ok := vm.allocPair(unsafe.Sizeof(lib.TJSPromiseFunctionData{}), unsafe.Sizeof(lib.TJSPromiseFunctionDataResolved{}))
	if !ok {
		return
	}
	*(*lib.TJSPromiseFunctionDataResolved)(pointer(resolved)) = lib.TJSPromiseFunctionDataResolved{Fref_count: 1}
	*(*lib.TJSPromiseFunctionData)(pointer(data)) = lib.TJSPromiseFunctionData{Fpromise: r.promise.Dup().js(), Fpresolved: resolved}
	lib.XJS_SetOpaque(vm.c.tls, function.js(), data)
	_, _ = function.Call(Value{}, value) // fails only if the turn is terminated, and then nothing waits for the promise
}

// allocPair allocates two blocks that QuickJS will free, or neither of them.
func (vm *VM) allocPair(firstSize, secondSize uintptr) (first, second uintptr, ok bool) {
	if first = lib.Xjs_malloc_rt(vm.c.tls, vm.c.runtime, lib.Tsize_t(firstSize)); first != 0 {
		if second = lib.Xjs_malloc_rt(vm.c.tls, vm.c.runtime, lib.Tsize_t(secondSize)); second != 0 {
			return first, second, true
		}
		lib.Xjs_free_rt(vm.c.tls, vm.c.runtime, first)
	}
	vm.turn.deferredErr = ErrMemory
	return 0, 0, false
}

// Resolved returns a promise fulfilled with value, and takes ownership of value. Unlike
// Promise.resolve, it does not follow thenables or allocate resolving functions.
func (vm *VM) Resolved(value Value) Value { return vm.newPromise(lib.EJS_PROMISE_FULFILLED, value) }

func (vm *VM) newPromise(state lib.TJSPromiseStateEnum, value Value) Value {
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
	*data = lib.TJSPromiseData{Fpromise_state: state, Fpromise_result: value.js()}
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
	owner   any                       // of the async context in which Watch was called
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
	vm := v.vm
	w := &promiseWatcher{notify: notify, handles: 2, owner: vm.contexts.current.owner}
	fulfilled, rejected := w.handle(vm, Fulfilled), w.handle(vm, Rejected)
	defer fulfilled.Free()
	defer rejected.Free()
	state, result := v.State()
	result.Free()
	if state == Pending && vm.contexts.current.frame.IsUndefined() {
		v.addReactions(fulfilled, rejected)
		return vm.takeDeferredError()
	}
	derived, err := vm.intrinsics.then.Call(v, fulfilled, rejected)
	derived.Free()
	return err
}

// addReactions adds handlers to a pending promise as `await` does: without a derived promise, which
// would take four more objects.
func (v Value) addReactions(fulfilled, rejected Value) {
	const size = unsafe.Sizeof(lib.TJSPromiseReactionData{})
	first, second, ok := v.vm.allocPair(size, size)
	if !ok {
		return
	}
	data := (*lib.TJSPromiseData)(pointer(objectOf(v).Fu.Fopaque))
	data.Fis_handled = 1
	none := Undefined().js()
	add := func(list *lib.Tlist_head, reaction uintptr, handler Value) {
		*(*lib.TJSPromiseReactionData)(pointer(reaction)) = lib.TJSPromiseReactionData{
			Fresolving_funcs: [2]lib.TJSValue{none, none}, Fhandler: handler.Dup().js(),
		}
		listAppend(uintptr(unsafe.Pointer(list)), reaction)
	}
	add(&data.Fpromise_reactions[0], first, fulfilled)
	add(&data.Fpromise_reactions[1], second, rejected)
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
