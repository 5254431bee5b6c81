package engine

import (
	"unsafe"

	lib "modernc.org/libquickjs"
)

// A promise job must run in the async context in which its `await` or `then` was evaluated. QuickJS
// has no hook for that moment. However, it creates an internal function object for each
// continuation, and it appends every new object to a list. Before switching contexts, the VM tags
// the new functions in that list with the outgoing context. An untagged function belongs to the
// current context, so an `await` costs nothing extra unless the context changes.

// asyncContext is the state that a promise continuation inherits from the code that registered it.
type asyncContext struct {
	owner any   // set by the host
	frame Value // set by JavaScript, for AsyncLocalStorage
}

// asyncContextTracker records which async context each promise continuation belongs to.
type asyncContextTracker struct {
	current              asyncContext
	ownerAtom, frameAtom lib.TJSAtom // names of the private fields that hold the tags; scripts cannot see them

	// cursor marks how far QuickJS's object list has been scanned. Garbage collection may move
	// scanned objects past the cursor, but it never moves an unscanned object into the scanned
	// part.
	cursor   uintptr
	lastJob  uintptr // the last queued job that tagContinuations has seen, or 0
	untagged []Value // scratch space
}

// The kinds of QuickJS jobs are told apart by their numbers of arguments.
const (
	reactionJobArgs = 5 // resolve, reject, handler, whether rejected, value
	thenableJobArgs = 3 // promise, thenable, then
)

func (vm *VM) openContexts() error {
	// The QuickJS API cannot create private names, so take them from an object that is never freed.
	sample, err := vm.Eval("holdfast:context", "new class { #owner; #frame }")
	if err != nil {
		return err
	}
	names := objectOf(sample).properties()
	vm.contexts = asyncContextTracker{ownerAtom: names[0].atom, frameAtom: names[1].atom, cursor: objectOf(sample).address}
	vm.leakPromise() // its resolve function gets tagged, which keeps the shape of tagged functions alive
	return nil
}

// SetOwner starts a new async context with no AsyncLocalStorage frame. Continuations registered
// from now on belong to owner, which is passed to Config.Schedule. owner must be comparable.
func (vm *VM) SetOwner(owner any) { vm.setContext(asyncContext{owner: owner}) }

// SwapFrame replaces the AsyncLocalStorage frame of the current async context, and returns the
// previous frame. It takes ownership of frame.
func (vm *VM) SwapFrame(frame Value) Value {
	previous := vm.Frame()
	vm.setContext(asyncContext{vm.contexts.current.owner, frame})
	return previous
}

// Frame returns the value set by SwapFrame in the current async context, or undefined.
func (vm *VM) Frame() Value { return vm.contexts.current.frame.Dup() }

// setContext makes next the current async context. It takes ownership of next.frame.
func (vm *VM) setContext(next asyncContext) {
	previous := vm.contexts.current
	if vm.usable() && (next.owner != previous.owner || next.frame.js() != previous.frame.js()) {
		vm.tagContinuations()
	}
	vm.contexts.current = next
	previous.frame.Free()
}

// tagContinuations binds the continuations registered since the previous call to the current context.
func (vm *VM) tagContinuations() {
	c := &vm.contexts
	objects := vm.c.runtime + unsafe.Offsetof(lib.TJSRuntime{}.Fgc_obj_list)
	subclassed := false
	for p := listNode(c.cursor).Fnext; p != objects; p = listNode(p).Fnext {
		switch classOfEntry(p) {
		case lib.EJS_CLASS_ASYNC_FUNCTION_RESOLVE, lib.EJS_CLASS_ASYNC_FUNCTION_REJECT,
			lib.EJS_CLASS_PROMISE_RESOLVE_FUNCTION, lib.EJS_CLASS_C_FUNCTION_DATA: // created by await, then and async generators
			vm.collectUntagged(p)
		case lib.EJS_CLASS_PROMISE:
			subclassed = subclassed || vm.isPromiseSubclass(p)
		}
	}
	// The constructor of a Promise subclass may replace QuickJS's resolve function with its own, so
	// ordinary functions must be tagged as well.
	for p := listNode(c.cursor).Fnext; subclassed && p != objects; p = listNode(p).Fnext {
		switch classOfEntry(p) {
		case lib.EJS_CLASS_BYTECODE_FUNCTION, lib.EJS_CLASS_ASYNC_FUNCTION, lib.EJS_CLASS_BOUND_FUNCTION:
			vm.collectUntagged(p)
		}
	}
	listRemove(c.cursor)
	listAppend(objects, c.cursor)

	// A job that resolves a thenable has no internal function to tag, so tag its promise instead.
	jobs := vm.jobList()
	for p := listNode(jobs).Fprev; p != jobs && p != c.lastJob; p = listNode(p).Fprev {
		if args := (PromiseJob{vm, p}).args(); len(args) == thenableJobArgs {
			c.untagged = append(c.untagged, vm.value(args[0]).Dup())
		}
	}
	vm.markJobsVisited()
	if len(c.untagged) == 0 {
		return
	}
	owner := vm.Handle(c.current.owner, nil)
	for _, v := range c.untagged {
		vm.setPrivate(v, c.ownerAtom, owner)
		if !c.current.frame.IsUndefined() || objectOf(v).Fclass_id == lib.EJS_CLASS_PROMISE { // a promise may still carry an old frame
			vm.setPrivate(v, c.frameAtom, c.current.frame)
		}
		v.Free()
	}
	owner.Free()
	c.untagged = c.untagged[:0]
}

func (vm *VM) markJobsVisited() {
	if vm.contexts.lastJob = 0; vm.HasJobs() {
		vm.contexts.lastJob = listNode(vm.jobList()).Fprev
	}
}

// classOfEntry returns the class of an entry of the object list, or 0 if it is not an object.
func classOfEntry(p uintptr) uint16 {
	header := (*lib.TJSMallocBlockHeader)(pointer(p - unsafe.Sizeof(lib.TJSMallocBlockHeader{})))
	if header.F__ccgo3&0x7f != lib.EJS_GC_OBJ_TYPE_JS_OBJECT { // the top bit is the collector's mark
		return 0
	}
	return (*lib.TJSObject)(pointer(p)).Fclass_id
}

func (vm *VM) isPromiseSubclass(promise uintptr) bool {
	native := vm.value(*valueAt((*lib.TJSContext)(pointer(vm.c.context)).Fclass_proto, lib.EJS_CLASS_PROMISE))
	return (*lib.TJSShape)(pointer((*lib.TJSObject)(pointer(promise)).Fshape)).Fproto != objectOf(native).address
}

func (vm *VM) collectUntagged(function uintptr) {
	v := Value{vm, uint64(function), lib.EJS_TAG_OBJECT ^ lib.EJS_TAG_UNDEFINED}
	if _, tagged := vm.contextOf(v); !tagged {
		vm.contexts.untagged = append(vm.contexts.untagged, v.Dup())
	}
}

// setPrivate sets a private field, even on a frozen object.
func (vm *VM) setPrivate(object Value, name lib.TJSAtom, value Value) {
	const extensible = 1 << 1
	flags := &objectOf(object).F__ccgo16
	added := extensible &^ *flags
	*flags |= added
	if lib.XJS_DefinePropertyValue(vm.c.tls, vm.c.context, object.js(), name, value.Dup().js(), lib.MJS_PROP_C_W_E) < 0 {
		vm.recordOutOfMemory()
	}
	*flags &^= added
}

// contextOf returns the context with which a value is tagged. The frame is borrowed.
func (vm *VM) contextOf(v Value) (c asyncContext, tagged bool) {
	if !v.IsObject() {
		return c, false
	}
	o := objectOf(v)
	for i, p := range o.properties() {
		switch p.atom {
		case vm.contexts.ownerAtom:
			c.owner, tagged = vm.value(*o.slot(i)).HandleData(), true
		case vm.contexts.frameAtom:
			c.frame = vm.value(*o.slot(i))
		}
	}
	if w, ok := v.HandleData().(*promiseWatcher); ok {
		c.owner, tagged = w.owner, true
	}
	return c, tagged
}

// enterNextJob switches to the context of the first queued job. It reports false if Config.Schedule
// has taken the job instead.
func (vm *VM) enterNextJob() bool {
	job := PromiseJob{vm, listNode(vm.jobList()).Fnext}
	var carrier Value
	switch args := job.args(); {
	case len(args) == reactionJobArgs:
		if carrier = vm.value(args[0]); carrier.IsUndefined() { // an await has no resulting promise
			carrier = vm.value(args[2])
		}
	case len(args) == thenableJobArgs && vm.contexts.lastJob != 0: // if lastJob is 0, the job was queued in the current context
		carrier = vm.value(args[0])
	}
	next, tagged := vm.contextOf(carrier)
	run := true
	if tagged && next.owner != vm.contexts.current.owner && vm.config.Schedule != nil {
		next.owner, run = vm.config.Schedule(next.owner, job)
	}
	if !run {
		listRemove(job.address)
	} else if tagged {
		vm.setContext(asyncContext{next.owner, next.frame.Dup()})
	}
	if vm.contexts.lastJob == job.address {
		vm.contexts.lastJob = 0
	}
	return run
}

// A PromiseJob is a continuation that Config.Schedule has taken out of the queue. After Schedule
// returns, the host must call either Requeue or Free exactly once. Closing the VM also frees the
// job.
type PromiseJob struct {
	vm      *VM
	address uintptr
}

func (j PromiseJob) args() []lib.TJSValue {
	entry := (*lib.TJSJobEntry)(pointer(j.address))
	return unsafe.Slice(valueAt(j.address+unsafe.Sizeof(*entry), 0), entry.Fargc)
}

// Requeue appends the job to the queue, for the next Drain.
func (j PromiseJob) Requeue() {
	if j.vm.usable() {
		j.vm.tagContinuations()
		listAppend(j.vm.jobList(), j.address)
		j.vm.markJobsVisited()
	}
}

// Free discards the job.
func (j PromiseJob) Free() {
	vm := j.vm
	if !vm.usable() {
		return
	}
	for _, arg := range j.args() {
		vm.value(arg).Free()
	}
	lib.XJS_FreeContext(vm.c.tls, (*lib.TJSJobEntry)(pointer(j.address)).Frealm)
	lib.Xjs_free_rt(vm.c.tls, vm.c.runtime, j.address)
}

// The engine's lists are circular and doubly linked, with the link at the start of each entry.

func (vm *VM) jobList() uintptr { return vm.c.runtime + unsafe.Offsetof(lib.TJSRuntime{}.Fjob_list) }

func listNode(p uintptr) *lib.Tlist_head { return (*lib.Tlist_head)(pointer(p)) }

func listRemove(p uintptr) {
	node := listNode(p)
	listNode(node.Fprev).Fnext, listNode(node.Fnext).Fprev = node.Fnext, node.Fprev
}

func listAppend(list, p uintptr) {
	last := listNode(list).Fprev
	*listNode(p) = lib.Tlist_head{Fprev: last, Fnext: list}
	listNode(last).Fnext, listNode(list).Fprev = p, p
}
