package handlertest

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

// A job is the JSON description of a handler that is sent to an interpreter.
type job struct {
	ID      int    `json:"id"` // the handler's index in its program
	Steps   []step `json:"steps"`
	FailsAt int    `json:"failsAt"` // the index of the failing step, or -1
	Peer    string `json:"peer"`    // the name of the object that records calls
	RPC     bool   `json:"rpc"`

	Via     binding `json:"via,omitempty"`
	Durable bool    `json:"durable,omitempty"` // transactions that roll back also send and schedule
	// RetryFor is the time limit of a job that is a durable call or named alarm, in milliseconds.
	RetryFor int `json:"retryFor,omitempty"`
}

// A runID identifies one execution of a handler.
type runID struct {
	handler    int
	started    int64 // Unix milliseconds
	activation string
	sequence   int  // number of earlier runs in the same activation
	retry      bool // set if the run is a retry of an alarm
}

// A tag identifies one execution of a step. The tag of a handler's response has the step index
// len(Steps).
type tag struct {
	runID

	step int
}

func (t tag) String() string {
	return fmt.Sprintf("%d %d %s %d %t %d", t.handler, t.started, t.activation, t.sequence, t.retry, t.step)
}

func (t tag) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

func (t *tag) UnmarshalText(text []byte) error {
	_, err := fmt.Sscan(string(text), &t.handler, &t.started, &t.activation, &t.sequence, &t.retry, &t.step)
	return err
}

// An output is the content of a response, stream chunk, frame or call.
type output struct {
	Tag   tag   `json:"tag"`
	Part  int   `json:"part,omitempty"`  // the index of a frame in a burst
	After []tag `json:"after,omitempty"` // the activation's writes and successful calls so far
}

// storedState is the content of an object's storage.
type storedState struct {
	Writes  []tag    `json:"writes"`  // one for each key "write/TAG/PART" and each row
	Calls   []output `json:"calls"`   // the values of the keys "call/RANDOM"
	Posts   []output `json:"posts"`   // the durable calls that have arrived, in order
	Counter int      `json:"counter"` // incremented by stepSection
}

var (
	errThrown   = errors.New("thrown by the program")
	errRollback = errors.New("rollback")
)

// interpreter is the Go class that runs jobs. testdata/interpreter.js has the same routes, and
// POST /connect, which opens the outbound socket for a job.
//
//	GET  /socket    a WebSocket; each message is a job
//	POST /execute   runs a job
//	POST /schedule  stores a job under "due/NAME" and sets the alarm, which runs and deletes it
//	POST /call      runs a job as a durable call
//	POST /named     runs a job as a named alarm
//	POST /record    stores the output in the body
//	GET  /busy      the number of unfinished jobs and calls
//	GET  /state     the storedState
//
// The interpreter panics if the runtime returns an unexpected error.
type interpreter struct {
	state      actor.State
	storage    actor.Storage
	db         *sqlite.DB
	activation string

	runs, busy  int
	effects     []tag
	sharedUntil time.Time
}

const (
	runJob     actor.MethodRef[job, struct{}]    = "runJob"
	storePost  actor.MethodRef[output, struct{}] = "storePost"
	storeWrite actor.MethodRef[tag, struct{}]    = "storeWrite"
)

func interpreterClass() actor.Class {
	return actor.ClassOf(newInterpreter,
		actor.Method(runJob, func(in *interpreter, ctx context.Context, j job) (none struct{}, err error) {
			return none, in.execute(ctx, j, false, nil)
		}),
		actor.Method(storePost, func(in *interpreter, ctx context.Context, o output) (none struct{}, err error) {
			return none, in.storage.Put(ctx, fmt.Sprintf("post/%04d", len(in.list(ctx, "post/"))), marshal(o))
		}),
		actor.Method(storeWrite, func(in *interpreter, ctx context.Context, t tag) (none struct{}, err error) {
			return none, in.storage.Put(ctx, fmt.Sprintf("write/%v/%s", t, rand.Text()), nil)
		}))
}

func newInterpreter(_ context.Context, state actor.State) (*interpreter, error) {
	return &interpreter{state: state, storage: state.Storage(), db: sqlite.Open(state), activation: rand.Text()[:8]}, nil
}

func must[T any](value T, err error) T {
	mustSucceed(err)
	return value
}

func mustSucceed(err error) {
	if err != nil {
		panic(err)
	}
}

func decode[T any](data []byte) (value T) {
	mustSucceed(json.Unmarshal(data, &value))
	return value
}

func (in *interpreter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx := r.Context()
	switch r.URL.Path {
	case "/socket":
		must(in.state.AcceptSocket(w, r, actor.SocketOptions{}))
	case "/execute":
		if in.execute(ctx, decode[job](must(io.ReadAll(r.Body))), false, w) != nil {
			w.WriteHeader(http.StatusInternalServerError)
		}
	case "/schedule":
		j := decode[job](must(io.ReadAll(r.Body)))
		in.schedule(ctx, fmt.Sprint(j.ID), j)
	case "/call":
		j := decode[job](must(io.ReadAll(r.Body)))
		mustSucceed(runJob.RetryFor(millis(j.RetryFor)).Send(ctx, in.state.ObjectByID(in.state.Class(), in.state.ID().String()), j))
	case "/named":
		j := decode[job](must(io.ReadAll(r.Body)))
		mustSucceed(runJob.RetryFor(millis(j.RetryFor)).Schedule(ctx, in.storage, fmt.Sprint(j.ID), time.Now().Add(millis(10)), j))
	case "/record":
		mustSucceed(in.storage.Put(ctx, "call/"+rand.Text(), must(io.ReadAll(r.Body))))
	case "/busy":
		fmt.Fprint(w, in.busy+len(in.list(ctx, "due/"))+len(must(in.storage.Schedules(ctx, actor.ListOptions{}))))
	case "/state":
		must(w.Write(marshal(in.stored(ctx))))
	}
}

func (in *interpreter) SocketMessage(ctx context.Context, _ actor.Socket, message actor.Message) error {
	return in.execute(ctx, decode[job](message.Data), false, nil)
}

func (in *interpreter) Alarm(ctx context.Context, info actor.AlarmInfo) error {
	for _, due := range in.list(ctx, "due/") {
		if err := in.execute(ctx, decode[job](due.Value), info.RetryCount > 0, nil); err != nil {
			return err
		}
		must(in.storage.Delete(ctx, due.Key))
	}
	return nil
}

// execute runs a job. w is nil unless a request triggered it.
func (in *interpreter) execute(ctx context.Context, j job, retry bool, w http.ResponseWriter) error {
	run := runID{j.ID, time.Now().UnixMilli(), in.activation, in.runs, retry}
	in.runs++
	in.busy++
	err := in.executeFrom(ctx, j, tag{run, 0}, w)
	if errors.Is(err, actor.ErrEnded) {
		return err // the input gate is no longer held
	}
	in.busy--
	if err == nil && w != nil {
		_, err = w.Write(in.output(tag{run, len(j.Steps)}))
	}
	return err
}

// executeFrom runs the job's steps, starting at t. As in JavaScript, the steps after a timer run in
// a separate event. Steps that write to the response stay in the request's event.
func (in *interpreter) executeFrom(ctx context.Context, j job, t tag, w http.ResponseWriter) error {
	for ; t.step < len(j.Steps); t.step++ {
		s := j.Steps[t.step]
		if t.retry && t.step == j.FailsAt {
			continue
		}
		if s.is(stepTick, stepTimer, stepShared) && !slices.Contains(j.Steps[t.step:], stepStream) {
			timer, finished := must(host.StateOf(in.state).Pending(ctx)), must(host.StateOf(in.state).Pending(ctx))
			var result error
			time.AfterFunc(in.delay(s), func() {
				timer.Resume(func(ctx context.Context) {
					result = in.executeFrom(ctx, j, tag{t.runID, t.step + 1}, nil)
					finished.Resume(nil)
				})
			})
			if err := finished.Await(ctx); err != nil {
				return err
			}
			return result
		}
		if err := in.step(ctx, j, t, w); err != nil {
			return err
		}
		if s.writes() > 0 {
			in.effects = append(in.effects, t)
		}
	}
	return nil
}

func (in *interpreter) step(ctx context.Context, j job, t tag, w http.ResponseWriter) error {
	switch s := j.Steps[t.step]; s {
	case stepPut, stepAwaitPut, stepPutMany:
		put(ctx, in.storage, t, s.writes(), 1)
	case stepSQL:
		in.insert(ctx, t, nil)
	case stepTx, stepAwaitTx, stepAsyncTx, stepTimerTx, stepRollback, stepTimerRollback, stepAbandon:
		in.transaction(ctx, j, t, s.rollsBack())
	case stepPost:
		in.post(ctx, j, t)
	case stepSchedule:
		in.scheduleWrite(ctx, t)
	case stepAlarm:
		put(ctx, in.storage, t, 1, 1)
		in.schedule(ctx, t.String(), job{})
	case stepSection:
		return in.increment(ctx, t, 5*time.Millisecond)
	case stepSend:
		mustSucceed(in.state.Broadcast(ctx, actor.Message{Kind: actor.Text, Data: in.output(t)}, actor.BroadcastOptions{}))
	case stepBurst:
		for _, socket := range must(in.state.Sockets(ctx, "")) {
			for part := range burstFrames {
				mustSucceed(socket.SendText(ctx, string(marshal(output{Tag: t, Part: part}))))
			}
		}
	case stepStream:
		_, err := w.Write(in.output(t))
		mustSucceed(errors.Join(err, http.NewResponseController(w).Flush()))
	case stepCall, stepNotify, stepTxCall, stepTxNotify, stepTarget, stepCallback: // Go has only plain calls
		return in.call(ctx, j.Peer, t, s.yields())
	case stepTick, stepTimer, stepShared, stepGlobal:
		return in.sleep(ctx, in.delay(s))
	case stepSync:
		return in.storage.Sync(ctx)
	case stepThrow:
		return errThrown
	case stepAbort:
		in.state.Abort(ctx, actor.AbortOptions{})
	case stepForeignKey:
		in.insert(ctx, t, "missing")
	case stepLargeValue:
		put(ctx, in.storage, t, 1, 5<<20)
	case stepLargeBatch:
		put(ctx, in.storage, t, 17, 1<<20)
	case stepTimeout:
		return in.increment(ctx, t, 31*time.Second)
	}
	return nil
}

func (in *interpreter) output(t tag) []byte { return marshal(output{Tag: t, After: in.effects}) }

func put(ctx context.Context, kv actor.KV, t tag, keys, size int) {
	value := make([]byte, size)
	for part := range keys {
		mustSucceed(kv.Put(ctx, fmt.Sprintf("write/%v/%d", t, part), value))
	}
}

func (in *interpreter) insert(ctx context.Context, t tag, parent any) {
	must(in.db.Exec(ctx, `CREATE TABLE IF NOT EXISTS writes (tag PRIMARY KEY, parent REFERENCES writes DEFERRABLE INITIALLY DEFERRED);
		INSERT INTO writes VALUES (?, ?)`, t.String(), parent))
}

func (in *interpreter) post(ctx context.Context, j job, t tag) {
	mustSucceed(storePost.Send(ctx, in.state.Object(in.state.Class(), j.Peer), output{Tag: t, After: in.effects}))
}

func (in *interpreter) scheduleWrite(ctx context.Context, t tag) {
	mustSucceed(storeWrite.Schedule(ctx, in.storage, t.String(), time.Now().Add(millis(10)), t))
}

func (in *interpreter) transaction(ctx context.Context, j job, t tag, rollback bool) {
	err := in.storage.Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
		put(ctx, tx, t, 1, 1)
		in.insert(ctx, t, nil)
		if rollback && j.Durable {
			in.post(ctx, j, t)
			in.scheduleWrite(ctx, t)
		}
		if rollback {
			return errRollback
		}
		return nil
	})
	if !errors.Is(err, errRollback) {
		mustSucceed(err)
	}
}

func (in *interpreter) schedule(ctx context.Context, name string, j job) {
	mustSucceed(in.storage.Put(ctx, "due/"+name, marshal(j)))
	mustSucceed(in.storage.SetAlarm(ctx, time.Now().Add(10*time.Millisecond)))
}

func (in *interpreter) counter(ctx context.Context) int {
	counter, _, err := actor.Get[int](ctx, in.storage, "counter")
	return must(counter, err)
}

func (in *interpreter) increment(ctx context.Context, t tag, delay time.Duration) error {
	return in.state.BlockConcurrencyWhile(ctx, func(ctx context.Context) error {
		counter := in.counter(ctx)
		if err := in.sleep(ctx, delay); err != nil {
			return err
		}
		put(ctx, in.storage, t, 1, 1)
		return actor.Put(ctx, in.storage, "counter", counter+1)
	})
}

// delay returns how long a step waits. Handlers that wait for a shared timer wake up together.
func (in *interpreter) delay(s step) time.Duration {
	if d, ok := map[step]time.Duration{stepTick: time.Millisecond, stepTimer: 40 * time.Millisecond}[s]; ok {
		return d
	}
	if time.Until(in.sharedUntil) <= 0 {
		in.sharedUntil = time.Now().Add(20 * time.Millisecond)
	}
	return time.Until(in.sharedUntil)
}

// sleep is a yield point. Unlike State.Outside, it does not count as an external effect.
func (in *interpreter) sleep(ctx context.Context, d time.Duration) error {
	timer := must(host.StateOf(in.state).Pending(ctx))
	defer time.AfterFunc(d, func() { timer.Resume(nil) }).Stop()
	return timer.Await(ctx)
}

// call sends an output to the peer object, which records it. The checker decides whether the call
// was allowed to fail.
func (in *interpreter) call(ctx context.Context, peer string, t tag, wait bool) error {
	stub := in.state.Object(in.state.Class(), peer)
	request := must(http.NewRequestWithContext(ctx, http.MethodPost, "http://peer/record", bytes.NewReader(in.output(t))))
	call := must(stub.Start(ctx, request))
	finish := func(response *http.Response, err error) {
		in.busy--
		if err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK {
			in.effects = append(in.effects, t)
		}
	}
	in.busy++
	if !wait {
		pending := must(host.StateOf(in.state).Pending(ctx))
		call.Notify(func(response *http.Response, err error) {
			pending.Resume(func(context.Context) { finish(response, err) })
		})
		return nil
	}
	response, err := call.Response(ctx)
	if errors.Is(err, actor.ErrEnded) {
		return err
	}
	finish(response, err)
	return nil
}

func (in *interpreter) list(ctx context.Context, prefix string) []actor.Entry {
	return must(in.storage.List(ctx, actor.ListOptions{Prefix: prefix}))
}

func (in *interpreter) stored(ctx context.Context) storedState {
	state := storedState{Counter: in.counter(ctx)}
	addWrite := func(text string) { state.Writes = append(state.Writes, decode[tag](marshal(text))) }
	for _, entry := range in.list(ctx, "write/") {
		addWrite(strings.Split(entry.Key, "/")[1])
	}
	for _, err := range sqlite.Query[int](ctx, in.db, `SELECT 1 FROM sqlite_master WHERE name = 'writes'`) {
		mustSucceed(err)
		for text, err := range sqlite.Query[string](ctx, in.db, `SELECT tag FROM writes`) {
			addWrite(must(text, err))
		}
	}
	for _, entry := range in.list(ctx, "call/") {
		state.Calls = append(state.Calls, decode[output](entry.Value))
	}
	for _, entry := range in.list(ctx, "post/") {
		state.Posts = append(state.Posts, decode[output](entry.Value))
	}
	return state
}
