package handlertest

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
)

// A rule is a guarantee that a history can violate.
type rule string

const (
	ruleAtomic    rule = "atomic batch"    // a batch is stored completely or not at all, and only if all earlier batches are
	ruleDiscarded rule = "discarded write" // a failed batch or transaction stores nothing
	ruleDurable   rule = "output gate"     // every write that precedes an output is stored
	ruleOnce      rule = "at most once"    // at most one run of a request or message has effects
	ruleDelivered rule = "delivery"        // no message or alarm is dropped; messages and durable calls keep their order
	ruleFrames    rule = "retained frames" // frames that follow a write or call arrive once, in order
	ruleSection   rule = "critical section"
	ruleResponse  rule = "response"   // a response agrees with what happened
	ruleComplete  rule = "completion" // an uninterrupted handler performs all of its steps
	ruleSocket    rule = "socket"     // the WebSocket stays usable
	ruleProgress  rule = "progress"   // the object finishes its work and stays readable
)

type violation struct {
	Rule rule
	Text string
}

// A plannedStep is a handler step together with the write batch that it belongs to.
type plannedStep struct {
	step

	batch     int
	discarded bool // this batch or an earlier one fails
	retained  bool // an earlier step writes or calls
}

// plan divides a run of the handler into batches.
func (t target) plan(h handler, retry bool) []plannedStep {
	steps := make([]plannedStep, len(h.Steps))
	batch, failing, applied := 0, len(steps)+1, false
	checkpoint := false // set just after a transaction or critical section, when an abort does not discard the batch
	for i, s := range h.Steps {
		if retry && s.fails() {
			s = ""
		}
		if s.yields() || t == targetGo && s == stepStream { // Flush commits
			batch++
		}
		if s.resets() && (s != stepAbort || !checkpoint) {
			failing = batch
		}
		if s.yields() || s.writes() > 0 || s.rollsBack() {
			checkpoint = t != targetGo && s.is(stepAwaitTx, stepTimerTx, stepSection)
		}
		steps[i] = plannedStep{step: s, batch: batch, retained: applied}
		applied = applied || s.writes() > 0 || s.calls()
	}
	for i := range steps {
		steps[i].discarded = steps[i].batch >= failing
	}
	return steps
}

// A checker verifies that a history is allowed for the given program and fault.
type checker struct {
	program program
	fault   fault
	history history

	// interrupted is set if the fault or a handler may end the activation while handlers run.
	interrupted bool
	outputs     []output
	runs        map[int][]runID // the runs with an observed write or output, by handler index
	// These maps count the observations of each step. Duplicate frames are counted in repeats, not
	// in frames.
	writes, calls, chunks, frames, repeats map[tag]int

	violations []violation
}

func newChecker(p program, f fault, h history) *checker {
	c := &checker{
		program: p, fault: f, history: h, interrupted: f.interrupts() || p.resets(),
		outputs: slices.Concat(h.Frames, h.Calls, h.Posts), runs: map[int][]runID{},
		writes: map[tag]int{}, calls: map[tag]int{}, chunks: map[tag]int{}, frames: map[tag]int{}, repeats: map[tag]int{},
	}
	count := func(counts map[tag]int, t tag) {
		counts[t]++
		if !slices.Contains(c.runs[t.handler], t.runID) {
			c.runs[t.handler] = append(c.runs[t.handler], t.runID)
		}
	}
	for _, t := range h.Writes {
		count(c.writes, t)
	}
	for _, o := range h.Posts {
		count(c.writes, o.Tag)
	}
	for _, o := range h.Calls {
		count(c.calls, o.Tag)
	}
	for _, o := range h.Frames {
		if o.Part == c.frames[o.Tag] {
			count(c.frames, o.Tag)
		} else if o.Part < c.frames[o.Tag] {
			count(c.repeats, o.Tag)
		}
	}
	for _, responses := range h.Responses {
		for _, r := range responses {
			for _, o := range r.outputs() {
				count(c.chunks, o.Tag)
				c.outputs = append(c.outputs, o)
			}
		}
	}
	return c
}

// check returns the violations in a history.
func check(p program, f fault, h history) []violation {
	if len(h.Errors) > 0 {
		return h.Errors // the history is incomplete
	}
	c := newChecker(p, f, h)
	for id, handler := range p.Handlers {
		for _, run := range c.runs[id] {
			c.checkBatches(run, p.Target.plan(handler, run.retry))
			c.checkFrames(run, p.Target.plan(handler, run.retry))
		}
		c.checkOnce(id, handler)
		c.checkDelivery(id, handler)
		c.checkResponses(id, handler)
		c.checkCompletion(id, handler)
	}
	c.checkOutputs()
	c.checkMessageOrder()
	c.checkPostOrder()
	c.checkCounter()
	return c.violations
}

func (c *checker) fail(r rule, format string, args ...any) {
	c.violations = append(c.violations, violation{r, fmt.Sprintf(format, args...)})
}

// effective returns the runs of a handler that wrote to storage or called the peer object.
func (c *checker) effective(id int) (runs []runID) {
	for _, run := range c.runs[id] {
		for i := range c.program.Handlers[id].Steps {
			if t := (tag{run, i}); c.writes[t]+c.calls[t] > 0 {
				runs = append(runs, run)
				break
			}
		}
	}
	return runs
}

// lastBatch returns the index of the run's last batch with a stored write, or -1.
func (c *checker) lastBatch(run runID, steps []plannedStep) int {
	for i, s := range slices.Backward(steps) {
		if c.writes[tag{run, i}] > 0 {
			return s.batch
		}
	}
	return -1
}

func (c *checker) checkBatches(run runID, steps []plannedStep) {
	last := c.lastBatch(run, steps)
	for i, s := range steps {
		switch n := c.writes[tag{run, i}]; {
		case n > 0 && (s.discarded || s.writes() == 0):
			c.fail(ruleDiscarded, "handler %d: step %d (%s) stored %d writes, want none", run.handler, i, s.step, n)
		case s.step == stepAbandon && c.calls[tag{run, i}] > 0:
			c.fail(ruleDiscarded, "handler %d: the call of step %d left, although its transaction was abandoned", run.handler, i)
		case s.batch <= last && !s.discarded && n != s.writes():
			c.fail(ruleAtomic, "handler %d: step %d (%s) stored %d of %d writes, but its batch or a later one committed",
				run.handler, i, s.step, n, s.writes())
		}
	}
}

func (c *checker) checkFrames(run runID, steps []plannedStep) {
	last, previous := c.lastBatch(run, steps), -1
	for i, s := range steps {
		mayBeLost := (c.interrupted || c.fault == faultResume) && (!s.retained || s.batch > last)
		if s.frames() == 0 || mayBeLost {
			continue
		}
		t := tag{run, i}
		position := slices.IndexFunc(c.history.Frames, func(o output) bool { return o.Tag == t })
		switch {
		case c.frames[t] != s.frames():
			c.fail(ruleFrames, "handler %d: %d of %d frames of step %d arrived", run.handler, c.frames[t], s.frames(), i)
		case c.repeats[t] > 0 && c.fault != faultResume: // a resumed session repeats unconfirmed frames
			c.fail(ruleFrames, "handler %d: a frame of step %d arrived twice", run.handler, i)
		case position < previous:
			c.fail(ruleFrames, "handler %d: the frame of step %d overtook an earlier one", run.handler, i)
		}
		previous = position
	}
}

func (c *checker) checkOnce(id int, h handler) {
	mayRepeat := h.On == onAlarm && (c.interrupted || h.fails())
	runs := c.effective(id)
	if h.On.durable() { // calls may be repeated
		runs = slices.DeleteFunc(runs, func(run runID) bool { return c.lastBatch(run, c.program.Target.plan(h, false)) < 0 })
	}
	if len(runs) > 1 && !mayRepeat {
		c.fail(ruleOnce, "handler %d (%s) took effect %d times", id, h.On, len(runs))
	}
	for t, n := range c.calls {
		if t.handler == id && n > 1 {
			c.fail(ruleOnce, "handler %d: the call of step %d arrived %d times", id, t.step, n)
		}
	}
}

// stored reports whether any run of a handler stored the write of a step.
func (c *checker) stored(id, index int) bool {
	return slices.ContainsFunc(c.runs[id], func(run runID) bool { return c.writes[tag{run, index}] > 0 })
}

// checkDelivery checks the delivery guarantees that hold under every fault. An alarm is retried
// until it finishes. A message is redelivered until its handler writes to storage or calls another
// object. If the handler writes first, that write must be stored. If it calls first, the call may
// be lost. A durable call or named alarm is retried until it writes or sends a frame.
func (c *checker) checkDelivery(id int, h handler) {
	if h.On == onAlarm && c.history.Responses[id][0].Status == http.StatusOK {
		for i, s := range h.Steps {
			if s.writes() > 0 && !c.stored(id, i) {
				c.fail(ruleDelivered, "handler %d: no run of the alarm reached step %d (%s)", id, i, s)
			}
		}
	}
	if h.On != onMessage && (!h.On.durable() || h.fails() || c.history.Responses[id][0].Status != http.StatusOK) {
		return
	}
	called, shared := false, false
	steps := c.program.Target.plan(h, false)
	for i, s := range steps {
		called, shared = called || !h.On.durable() && s.calls() || h.On.durable() && s.frames() > 0, shared || s.is(stepShared, stepGlobal)
		// If another handler's transaction is waiting to start, an abort discards even a completed
		// transaction.
		last := steps[len(steps)-1]
		if s.discarded || shared && last.step == stepAbort && s.batch == last.batch || called && s.yields() {
			return
		}
		if s.writes() > 0 {
			if !c.stored(id, i) {
				c.fail(ruleDelivered, "handler %d: the %s was dropped before its first write, step %d (%s)", id, h.On, i, s.step)
			}
			return
		}
	}
}

// finished returns the run that produced r, if r shows that the handler ran to its end.
func finished(h handler, r response) (runID, bool) {
	outputs := r.outputs()
	if len(outputs) == 0 {
		return runID{}, false
	}
	last := outputs[len(outputs)-1].Tag
	return last.runID, last.step == len(h.Steps)
}

func (c *checker) checkResponses(id int, h handler) {
	responses := c.history.Responses[id]
	accepted := slices.ContainsFunc(responses, func(r response) bool { return !r.rejected() })
	if h.On != onMessage && !accepted && len(c.effective(id)) > 0 {
		c.fail(ruleResponse, "handler %d took effect, but its request was rejected: %v", id, responses[0])
	}
	if h.On == onAlarm || h.On.durable() {
		return
	}
	var first string
	for _, r := range responses {
		switch _, ok := finished(h, r); {
		case ok && h.fails():
			c.fail(ruleResponse, "handler %d fails, but its response reports success", id)
		case ok && first != "" && r.Body != first && (!c.program.timedKey(id) || len(c.effective(id)) > 0):
			c.fail(ruleResponse, "handler %d: one key got the responses %s and %s", id, first, r.Body)
		case ok:
			first = r.Body
		case !c.interrupted && !h.fails() && !r.inProgress():
			c.fail(ruleResponse, "handler %d: unexpected response %v", id, r)
		}
	}
}

func (c *checker) checkCompletion(id int, h handler) {
	for i, s := range h.Steps {
		observed := slices.ContainsFunc(c.runs[id], func(run runID) bool {
			t := tag{run, i}
			return c.writes[t]+c.calls[t]+c.frames[t]+c.chunks[t] > 0
		})
		// A stream that fails may drop its queued chunks.
		expected := s.writes() > 0 || s.calls() || s.frames() > 0 && c.fault != faultResume || s == stepStream && !h.fails()
		if expected && !observed && !c.interrupted {
			c.fail(ruleComplete, "handler %d: step %d (%s) had no effect", id, i, s)
		}
	}
}

func (c *checker) checkOutputs() {
	for _, o := range c.outputs {
		for _, t := range o.After {
			if c.writes[t]+c.calls[t] == 0 {
				c.fail(ruleDurable, "handler %d: the output of step %d left, but the earlier step %d of handler %d is lost",
					o.Tag.handler, o.Tag.step, t.step, t.handler)
			}
		}
	}
	for _, t := range c.history.Queried {
		if c.writes[t] == 0 {
			c.fail(ruleDurable, "handler %d: an operator saw the row of step %d, which is lost", t.handler, t.step)
		}
	}
}

func (c *checker) checkMessageOrder() {
	var previous runID
	for id, h := range c.program.Handlers {
		runs := c.effective(id)
		if h.On != onMessage || len(runs) != 1 {
			continue
		}
		run := runs[0]
		if run.started < previous.started || run.activation == previous.activation && run.sequence < previous.sequence {
			c.fail(ruleDelivered, "the message of handler %d overtook that of handler %d", id, previous.handler)
		}
		previous = run
	}
}

func (c *checker) checkPostOrder() {
	for i, o := range c.history.Posts {
		for _, later := range c.history.Posts[i+1:] {
			if slices.Contains(o.After, later.Tag) {
				c.fail(ruleDelivered, "handler %d: the durable call of step %d overtook an earlier one", o.Tag.handler, o.Tag.step)
			}
		}
	}
}

func (c *checker) checkCounter() {
	want := 0
	for t := range c.writes {
		if t.handler >= 0 && c.program.Handlers[t.handler].Steps[t.step] == stepSection {
			want++
		}
	}
	if c.history.Counter != want {
		c.fail(ruleSection, "the counter is %d after %d increments", c.history.Counter, want)
	}
}

// TestCheckFindsViolations damages a correct history in one way for each check.
func TestCheckFindsViolations(t *testing.T) {
	p := program{Handlers: []handler{
		{On: onMessage, Steps: []step{stepPut, stepSQL, stepSend, stepRollback, stepSection, stepNotify}},
		{On: onMessage, Steps: []step{stepTimer, stepPut}},
		{On: onRequest, Steps: []step{stepPut}},
		{On: onAlarm, Steps: []step{stepPut}},
		{On: onCall, Steps: []step{stepPost, stepPost}},
	}}
	at := func(handler, step int) tag {
		return tag{runID{handler: handler, activation: "a", sequence: handler}, step}
	}
	rerun := tag{runID{handler: 1, started: -1, activation: "b"}, 1}
	lose := func(lost tag) func(*history) {
		return func(h *history) { h.Writes = slices.DeleteFunc(h.Writes, func(t tag) bool { return t == lost }) }
	}
	for _, test := range []struct {
		name   string
		fault  fault
		damage func(*history)
		want   rule
	}{
		{"correct", faultNone, func(*history) {}, ""},
		{"call lost in a crash", faultKill, func(h *history) { h.Calls = nil }, ""},
		{"call lost", faultNone, func(h *history) { h.Calls = nil }, ruleComplete},
		{"call repeated", faultKill, func(h *history) { h.Calls = append(h.Calls, h.Calls...) }, ruleOnce},
		{"torn batch", faultKill, lose(at(0, 1)), ruleAtomic},
		{"rollback stored", faultKill, func(h *history) { h.Writes = append(h.Writes, at(0, 3)) }, ruleDiscarded},
		{"acknowledged write lost", faultKill, lose(at(2, 0)), ruleDurable},
		{"message repeated", faultKill, func(h *history) { h.Writes = append(h.Writes, rerun) }, ruleOnce},
		{"message dropped", faultKill, lose(at(1, 1)), ruleDelivered},
		{"messages reordered", faultKill, func(h *history) { h.Writes[3] = rerun }, ruleDelivered},
		{"alarm dropped", faultKill, lose(at(3, 0)), ruleDelivered},
		{"frame lost", faultKill, func(h *history) { h.Frames = nil }, ruleFrames},
		{"frame repeated", faultKill, func(h *history) { h.Frames = append(h.Frames, h.Frames...) }, ruleFrames},
		{"durable call lost", faultKill, func(h *history) { h.Posts = h.Posts[:1] }, ruleAtomic},
		{"durable call dropped", faultKill, func(h *history) { h.Posts = nil }, ruleDelivered},
		{"durable calls reordered", faultKill, func(h *history) { slices.Reverse(h.Posts) }, ruleDelivered},
		{"lost update", faultKill, func(h *history) { h.Counter = 0 }, ruleSection},
		{"rejected but applied", faultKill, func(h *history) { h.Responses[2][0].Status = http.StatusServiceUnavailable }, ruleResponse},
	} {
		h := history{
			storedState: storedState{
				Writes: []tag{at(0, 0), at(0, 1), at(0, 4), at(1, 1), at(2, 0), at(3, 0)}, Calls: []output{{Tag: at(0, 5)}}, Counter: 1,
				Posts: []output{{Tag: at(4, 0)}, {Tag: at(4, 1), After: []tag{at(4, 0)}}},
			},
			Frames: []output{{Tag: at(0, 2)}},
			Responses: map[int][]response{
				2: {{http.StatusOK, string(marshal(output{Tag: at(2, 1), After: []tag{at(2, 0)}}))}},
				3: {{Status: http.StatusOK}},
				4: {{Status: http.StatusOK}},
			},
		}
		test.damage(&h)
		var got violation
		if found := check(p, test.fault, h); len(found) > 0 {
			got = found[0]
		}
		if got.Rule != test.want {
			t.Errorf("%s: got %v, want a violation of %q", test.name, got, test.want)
		}
	}
}
