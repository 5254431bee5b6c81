package handlertest

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
)

// A step is one statement of a handler. The comments describe the JavaScript interpreter; the Go
// interpreter uses the nearest equivalent.
type step string

const (
	stepPut      step = "put"       // put, not awaited
	stepAwaitPut step = "await-put" // put, awaited
	stepPutMany  step = "put-many"  // one put of manyKeys keys, not awaited
	stepSQL      step = "sql"       // insert a row
	stepTx       step = "tx"        // write a key and a row in transactionSync()
	stepAwaitTx  step = "await-tx"  // write a key and a row in transaction()
	stepAsyncTx  step = "async-tx"  // like stepTx, with an await between the two writes
	stepTimerTx  step = "timer-tx"  // like stepAwaitTx, with a 5 ms timer between the two writes
	stepRollback step = "rollback"  // a transaction that throws; the error is caught
	stepAlarm    step = "alarm"     // put, and set the alarm
	stepSection  step = "section"   // read, wait and increment in blockConcurrencyWhile

	stepPost     step = "post"     // send a durable call, whose receiver stores the write
	stepSchedule step = "schedule" // set a named alarm, whose method stores the write

	stepTimerRollback step = "timer-rollback" // like stepRollback, in a transaction() that awaits a 5 ms timer
	stepAbandon       step = "abandon"        // write and call in a transaction() that never ends; neither takes effect

	stepSend   step = "send"   // send a frame
	stepBurst  step = "burst"  // send burstFrames frames
	stepStream step = "stream" // write a chunk of the response; over RPC, pass it to a function of the Worker
	stepCall   step = "call"   // call another object, awaited
	stepNotify step = "notify" // call another object, not awaited

	stepTxCall   step = "tx-call"   // like stepCall, in an async transactionSync() callback
	stepTxNotify step = "tx-notify" // like stepNotify, in a transactionSync() callback
	stepTarget   step = "target"    // like stepCall, through an RpcTarget that the other object returns
	stepCallback step = "callback"  // like stepCall, but the other object gets the output by calling a function

	stepTick   step = "tick"   // await a 1 ms timer
	stepTimer  step = "timer"  // await a 40 ms timer
	stepSync   step = "sync"   // await storage.sync
	stepShared step = "shared" // await a promise shared by the handlers of the object
	stepGlobal step = "global" // await a promise shared by the objects of the VM

	stepThrow      step = "throw"       // throw an exception, which also fails a streamed response
	stepAbort      step = "abort"       // reset the object
	stepForeignKey step = "foreign-key" // violate a deferred foreign key
	stepLargeValue step = "large-value" // exceed the value limit and ignore the error
	stepLargeBatch step = "large-batch" // exceed the batch limit and ignore the error
	stepTimeout    step = "timeout"     // exceed the time limit of blockConcurrencyWhile
)

// These must match testdata/interpreter.js.
const (
	manyKeys    = 200
	burstFrames = 3500
)

func (s step) is(steps ...step) bool { return slices.Contains(steps, s) }

// writes returns the number of keys and rows that the step leaves in storage.
func (s step) writes() int {
	switch {
	case s.is(stepPut, stepAwaitPut, stepSQL, stepAlarm, stepSection, stepPost, stepSchedule):
		return 1
	case s.is(stepTx, stepAwaitTx, stepAsyncTx, stepTimerTx):
		return 2
	case s == stepPutMany:
		return manyKeys
	}
	return 0
}

// frames returns the number of frames that the step sends.
func (s step) frames() int { return map[step]int{stepSend: 1, stepBurst: burstFrames}[s] }

func (s step) rollsBack() bool { return s.is(stepRollback, stepTimerRollback, stepAbandon) }

func (s step) calls() bool {
	return s.is(stepCall, stepNotify, stepTxCall, stepTxNotify, stepTarget, stepCallback)
}

// yields reports whether the step ends the current batch. Any write by the step goes into the next
// batch.
func (s step) yields() bool {
	return s.is(stepCall, stepTxCall, stepTarget, stepCallback, stepTick, stepTimer,
		stepSync, stepShared, stepGlobal, stepSection, stepTimeout)
}

// resets reports whether the step discards its batch and may end the activation.
func (s step) resets() bool {
	return s.is(stepAbort, stepForeignKey, stepLargeValue, stepLargeBatch, stepTimeout)
}

func (s step) fails() bool { return s == stepThrow || s.resets() }

// A trigger is what invokes a handler.
type trigger string

const (
	onRequest trigger = "request"
	onKeyed   trigger = "keyed" // a request with an idempotency key, sent several times
	onMessage trigger = "message"
	onAlarm   trigger = "alarm" // retries skip the failing step
	onCall    trigger = "call"  // a durable call
	onNamed   trigger = "named" // a named alarm
)

// durable reports whether the handler is retried until it has written.
func (t trigger) durable() bool { return t == onCall || t == onNamed }

// A target selects the interpreter class, and whether requests reach it through a Worker.
type target string

const (
	targetGo     target = "go"
	targetJS     target = "js"
	targetWorker target = "worker" // JavaScript behind a Worker
)

// A binding is what the calls of a JavaScript program go to, instead of the peer object.
type binding string

const (
	bindingKV binding = "kv" // a call puts a key
	bindingD1 binding = "d1" // a call inserts a row

	bindingService binding = "service" // a call goes to a service, which calls the peer object

	bindingFetch         binding = "fetch"          // a call is a request to the server
	bindingSocket        binding = "socket"         // a call is a message to the server, which echoes it
	bindingServiceSocket binding = "service-socket" // like bindingSocket, to a service that calls the peer object
)

// A command is what an operator does to a program's object under faultOperator.
type command string

const (
	commandQuery        command = "query"
	commandExport       command = "export"
	commandUnquarantine command = "unquarantine"
	commandImport       command = "import" // stages the export of another object, and then fails
)

type handler struct {
	On    trigger `json:"on"`
	Delay int     `json:"delay,omitempty"` // milliseconds after the previous handler was triggered
	Steps []step  `json:"steps"`           // at most one of them fails
}

func (h handler) fails() bool  { return slices.ContainsFunc(h.Steps, step.fails) }
func (h handler) resets() bool { return slices.ContainsFunc(h.Steps, step.resets) }

type program struct {
	Target   target    `json:"target"`
	RPC      bool      `json:"rpc,omitempty"` // JavaScript calls methods instead of fetch
	Via      binding   `json:"via,omitempty"`
	Local    bool      `json:"local,omitempty"`   // the client connects directly to the owner, unless the fault stops the owner
	Relay    bool      `json:"relay,omitempty"`   // the Worker serves the client's socket, and relays it to the object
	FaultAt  int       `json:"faultAt,omitempty"` // milliseconds from the program's start to the fault
	Durable  bool      `json:"durable,omitempty"` // it may use durable calls and named alarms, also in transactions that roll back
	Command  command   `json:"command,omitempty"`
	Handlers []handler `json:"handlers"`
}

const maxFaultAt = 120

func (p program) resets() bool { return slices.ContainsFunc(p.Handlers, handler.resets) }

func (p program) String() string { return string(marshal(p)) }

func marshal(value any) []byte {
	data, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return data
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// generate returns the program for a seed. Steps that cost much CPU time are rare. durable allows durable
// calls and named alarms, which workerd lacks.
func generate(seed uint64, durable bool) program {
	r := rand.New(rand.NewPCG(seed, 0))
	p := program{
		Target:  pick(r, targetGo, targetJS, targetWorker),
		RPC:     r.IntN(2) == 0,
		Local:   r.IntN(2) == 0,
		FaultAt: r.IntN(pick(r, maxFaultAt/4, maxFaultAt)),
		Command: pick(r, commandQuery, commandExport, commandUnquarantine),
	}
	if r.IntN(20) == 0 {
		p.Command = commandImport
	}
	for i := range 1 + r.IntN(5) {
		h := generateHandler(r)
		if i > 0 && r.IntN(4) == 0 {
			h = p.Handlers[i-1] // identical handlers reach the same yield point at the same time
		}
		h.Delay = pick(r, 0, 0, r.IntN(30))
		p.Handlers = append(p.Handlers, h)
	}
	if p.Target != targetGo && r.IntN(5) < 3 {
		p.Via = pick(r, bindingKV, bindingD1, bindingService, bindingFetch, bindingSocket, bindingSocket, bindingServiceSocket)
	}
	p.Relay = p.Target == targetWorker && r.IntN(3) == 0
	if p.Durable = durable && r.IntN(2) == 0; p.Durable {
		for i := range p.Handlers {
			p.Handlers[i].makeDurable(r)
		}
	}
	return p
}

// makeDurable replaces some writes and triggers with durable calls and named alarms.
func (h *handler) makeDurable(r *rand.Rand) {
	if h.On != onRequest {
		h.On = pick(r, h.On, h.On, onCall, onNamed)
	}
	h.Steps = slices.Clone(h.Steps)
	for i, s := range h.Steps {
		if s.is(stepPut, stepSQL) {
			h.Steps[i] = pick(r, s, stepPost, stepPost, stepSchedule)
		}
	}
}

func generateHandler(r *rand.Rand) handler {
	h := handler{On: pick(r, onRequest, onRequest, onKeyed, onMessage, onMessage, onAlarm)}
	writes := []step{
		stepPut, stepPut, stepPut, stepAwaitPut, stepSQL, stepTx, stepAwaitTx, stepAsyncTx, stepTimerTx, stepSection,
		pick(r, stepRollback, stepTimerRollback, stepAbandon),
	}
	call := pick(r, stepCall, stepCall, stepTxCall, stepTarget, stepCallback)
	outputs := []step{stepSend, stepSend, call, pick(r, stepNotify, stepNotify, stepTxNotify)}
	waits := []step{stepTick, stepTimer, stepTimer, stepSync, stepShared, stepShared, stepGlobal}
	if h.On != onAlarm {
		writes = append(writes, stepAlarm)
	}
	if h.On == onRequest {
		outputs = append(outputs, stepStream, stepStream)
	}
	for range 1 + r.IntN(8) {
		s := pick(r, pick(r, writes, writes, writes, outputs, outputs, waits, waits)...)
		switch n := r.IntN(3000); {
		case n == 0:
			s = stepBurst
		case n < 15:
			s = stepPutMany
		}
		h.Steps = append(h.Steps, s)
	}
	switch n := r.IntN(400); {
	case n < 50:
		h.Steps = append(h.Steps, pick(r, stepThrow, stepAbort))
	case n < 52:
		h.Steps = append(h.Steps, stepTimeout)
	case n < 62:
		h.Steps = slices.Insert(h.Steps, r.IntN(len(h.Steps)+1), stepForeignKey)
	case n < 66:
		h.Steps = slices.Insert(h.Steps, r.IntN(len(h.Steps)+1), pick(r, stepLargeValue, stepLargeBatch))
	}
	return h
}

// timedKey reports whether a handler's idempotency key is like that of a client library.
func (p program) timedKey(id int) bool { return p.Target != targetWorker && id%2 == 0 }
