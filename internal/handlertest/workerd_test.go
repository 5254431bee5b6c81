package handlertest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/gorilla/websocket"
)

// TestWorkerd runs the JavaScript programs without faults on Holdfast and on workerd, and compares
// what each handler stored, sent, called and returned.
func TestWorkerd(t *testing.T) {
	if *workerdFlag == "" {
		t.Skip("needs -workerd; run make handlers-workerd")
	}
	var programs []program
	for _, p := range selectedPrograms() {
		if p.Target != targetGo {
			programs = append(programs, deterministicParts(p)...)
		}
	}
	run := func(programs []program) (all [][]failure) {
		for batch := range slices.Chunk(programs, batchSize) {
			for i := range batch {
				batch[i] = withoutKnownDifferences(batch[i]) // here, so that shrinking cannot arrive at one
			}
			ours, theirs := runBatch(t, faultNone, batch), runOnWorkerd(t, batch)
			for i, p := range batch {
				var found []failure
				if got, want := summarize(p, ours[i]), summarize(p, theirs[i]); got != want {
					text := fmt.Sprintf("\nHoldfast: %s\nworkerd:  %s", got, want)
					found = append(found, failure{violation{"same as workerd", text}, p, theirs[i]})
				}
				all = append(all, found)
			}
		}
		return all
	}
	testPrograms(t, programs, run)
}

// deterministicParts splits a program into programs whose summaries do not depend on timing. Each
// handler that resets the object gets a program of its own.
func deterministicParts(p program) (parts []program) {
	with := func(handlers ...handler) program { return program{Target: p.Target, RPC: p.RPC, Handlers: handlers} }
	var rest []handler
	for _, h := range p.Handlers {
		h.Steps = comparableSteps(h)
		if h.resets() {
			parts = append(parts, with(h))
		} else {
			rest = append(rest, h)
		}
	}
	if len(rest) > 0 {
		parts = append(parts, with(rest...))
	}
	return parts
}

func withoutKnownDifferences(p program) program {
	p.Handlers = slices.Clone(p.Handlers)
	for i, h := range p.Handlers {
		p.Handlers[i].Steps = comparableSteps(h)
	}
	return p
}

// comparableSteps returns a handler's steps, adjusted to avoid the intended differences
// between the runtimes:
//   - workerd has higher size limits, and does not abandon transactions.
//   - workerd commits at transaction() and blockConcurrencyWhile(), whereas Holdfast commits at the
//     end of the turn. A reset in the same turn therefore discards more writes on Holdfast.
//   - workerd stores a transaction even if the writes before it have failed to commit.
//   - workerd completes a streamed response even if the writes before its end fail to commit.
//   - workerd occasionally fails a handler that awaits a timer of another object.
//
// Applying it to its own result changes nothing.
func comparableSteps(h handler) []step {
	steps := []step{}
	for i, s := range h.Steps {
		if s == stepStream && slices.Contains(h.Steps, stepForeignKey) {
			continue
		}
		if s == stepGlobal {
			s = stepShared
		}
		if s == stepAbandon || s == stepTimerRollback && h.resets() {
			s = stepRollback
		}
		if s.is(stepAwaitTx, stepTimerTx) && slices.Contains(steps, stepForeignKey) {
			s = stepTx
		}
		if !s.is(stepLargeValue, stepLargeBatch) {
			steps = append(steps, s)
		}
		if h.resets() && s.is(stepAwaitTx, stepTimerTx, stepSection) && (i+1 == len(h.Steps) || h.Steps[i+1] != stepSync) {
			steps = append(steps, stepSync)
		}
	}
	return steps
}

// summarize describes a history in a form that does not depend on run IDs or on the order in which
// handlers ran.
func summarize(p program, h history) string {
	c := newChecker(p, faultNone, h)
	var b strings.Builder
	for id, handler := range p.Handlers {
		succeeded := slices.ContainsFunc(h.Responses[id], func(r response) bool {
			_, ok := finished(handler, r)
			return ok
		})
		fmt.Fprintf(&b, "[%s succeeded=%t", handler.On, succeeded)
		for i, s := range handler.Steps {
			n := 0
			for _, run := range c.runs[id] {
				t := tag{run, i}
				effects := c.writes[t]
				if !handler.resets() { // a reset races with outputs that are still queued
					effects += c.calls[t] + c.frames[t] + c.repeats[t]
				}
				if !handler.fails() {
					effects += c.chunks[t]
				}
				if handler.On == onAlarm && handler.fails() {
					n = max(n, effects) // setting the alarm again restarts its retries
				} else {
					n += effects
				}
			}
			fmt.Fprintf(&b, " %s=%d", s, n)
		}
		b.WriteString("] ")
	}
	c.checkCounter()
	c.checkOutputs()
	for _, v := range slices.Concat(h.Errors, c.violations) {
		if v.Rule != ruleSocket || !p.resets() { // workerd closes the sockets of an object that is reset
			fmt.Fprint(&b, v)
		}
	}
	return b.String()
}

// runOnWorkerd runs programs on a new workerd process, and returns their histories.
func runOnWorkerd(t *testing.T, programs []program) []history {
	t.Helper()
	ctx := t.Context()
	workerd := exec.CommandContext(ctx, *workerdFlag, "serve", "--control-fd=1", "--directory-path=disk="+t.TempDir(),
		filepath.Join("testdata", "workerd.capnp"))
	if *logFlag {
		workerd.Args, workerd.Stderr = append(workerd.Args, "--verbose"), os.Stderr
	}
	control := must(workerd.StdoutPipe())
	if err := workerd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = workerd.Process.Kill()
		_ = workerd.Wait()
	}()
	var listening struct{ Port int }
	if err := json.NewDecoder(control).Decode(&listening); err != nil {
		t.Fatalf("workerd did not report its port: %v; -log shows its output", err)
	}
	base := fmt.Sprintf("http://127.0.0.1:%d%s", listening.Port, targetWorker.path())
	httpClient := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

	histories := make([]history, len(programs))
	slots := make(chan struct{}, 32)
	forEach(programs, func(i int, p program) {
		slots <- struct{}{}
		defer func() { <-slots }()
		c := newClient(p, base, fmt.Sprint("p", i), httpClient, &websocket.Dialer{})
		c.repeatKeyed = false
		c.connect(ctx, base)
		c.trigger(ctx)
		c.settle(ctx)
		histories[i] = c.finish(ctx)
	})
	return histories
}
