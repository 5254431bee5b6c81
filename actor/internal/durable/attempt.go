package durable

import (
	"errors"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// An Attempt is one run of the method of a durable call, a named alarm or a failure. The host calls Begin,
// runs the method if Begin asks for it, calls End, and then Finish. It calls Finish early if the activation
// ends. All methods but Finish need the activation's lock.
type Attempt struct {
	Kind     events.Kind
	Call     *record.Call
	Method   string
	Argument []byte
	// Delivered reports that another object has sent the call, which must therefore be authorized.
	Delivered bool

	ledger   ledger
	finished chan error // capacity 1

	// Guarded by the activation's lock until Finish.
	running  bool
	void     bool // the method has ended without success and without a write
	progress record.Progress
	failure  record.Failure // set if progress is ProgressFailed
	err      error          // why the attempt must be repeated
}

// A ledger stores the progress of a call as notes in the batches of the object that runs it.
type ledger interface {
	// open loads the call's progress, and its failure if it has one. It reports whether the call may run.
	open(a *Attempt, object record.Target, jobs *writebuffer.Jobs) (run bool, err error)
	// note stores the progress of the attempt.
	note(a *Attempt)
	// close reports whether the caller of Post needs the attempt's batches to commit before it continues.
	close(a *Attempt) (needsCommit bool)
}

func newAttempt(kind events.Kind, c *record.Call, l ledger) *Attempt {
	return &Attempt{Kind: kind, Call: c, Method: c.Method, Argument: c.Argument, ledger: l, finished: make(chan error, 1)}
}

// Begin reports whether the method must run.
func (a *Attempt) Begin(object record.Target, jobs *writebuffer.Jobs) bool {
	a.running, a.err = a.ledger.open(a, object, jobs)
	if a.running && a.progress == record.ProgressWritten {
		a.fail(actor.FailureInterrupted, "The object stopped after the method had written, and before it returned.")
	}
	a.running = a.running && a.progress < record.ProgressDone
	return a.running
}

// Record adds to the open batch that the method has come this far. It accepts a nil receiver.
func (a *Attempt) Record(progress record.Progress) {
	if a != nil && a.running && progress > a.progress {
		a.progress = progress
		a.ledger.note(a)
	}
}

// End adds the method's result to the open batch; err is ignored if the method has not run. It reports
// whether Finish must wait at the output gate.
func (a *Attempt) End(err error) (needsCommit bool) {
	refusal, refused := errors.AsType[*actor.Error](err)
	a.void = a.running && err != nil && a.progress < record.ProgressWritten
	switch {
	case !a.running || a.progress == record.ProgressDone:
	case err == nil:
		a.Record(record.ProgressDone)
	case refused && refusal.Status >= http.StatusBadRequest && refusal.Status < http.StatusInternalServerError:
		a.fail(refusal.Code, refusal.Message)
	case a.progress == record.ProgressWritten && refused:
		a.fail(refusal.Code, refusal.Message)
	case a.progress == record.ProgressWritten:
		a.fail(actor.FailureMethodError, err.Error())
	default:
		a.err = err
	}
	a.running = false
	return a.ledger.close(a)
}

// Void reports whether the method has failed without a write. It is then retried, or its sender is told that
// it has not written, so work that it has left running must not write either. Void accepts a nil receiver.
func (a *Attempt) Void() bool { return a != nil && a.void }

// Retried reports, after End, whether the attempt will be repeated.
func (a *Attempt) Retried() bool { return a.err != nil }

func (a *Attempt) fail(code, message string) {
	if code == "" {
		code = "refused"
	}
	a.failure = record.Failure{Code: clip(code), Message: clip(message), Unknown: a.progress != record.ProgressNone}
	a.progress = record.ProgressFailed
	a.ledger.note(a)
}

// Finish reports that the attempt is over. If err is not nil, its result is unknown. Only the first call counts.
func (a *Attempt) Finish(err error) {
	select {
	case a.finished <- err:
	default:
	}
}

// wait returns the error of Finish. The attempt's result may be read only if that is nil.
func (s *Service) wait(a *Attempt) error {
	select {
	case err := <-a.finished:
		return err
	case <-s.stopping.Done():
		return actor.ErrClosing
	}
}
