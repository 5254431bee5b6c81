package host

import "testing"

// A critical section has a deadline, so its events do not queue. The first event after it does.
func TestCriticalSectionDoesNotQueue(t *testing.T) {
	throttle, act := newWriteThrottle(), new(activation)
	for range 2 {
		act.load.sealed(minThrottleLimit/2, 0)
		throttle.submitted(minThrottleLimit / 2)
	}
	ev := &event{invocation: new(invocation), act: act}
	act.gate.mailbox.beginSection(ev, nil)
	if !throttle.mayRun(ev) {
		t.Error("an event of a critical section has to queue")
	}
	act.gate.mailbox.sections = nil
	if throttle.mayRun(ev) {
		t.Error("the event after the section does not queue")
	}
}

// Ticks and continuations count as events that have already begun, but queue after bulk batches too.
func TestResumedEventQueues(t *testing.T) {
	throttle, act := newWriteThrottle(), new(activation)
	throttle.submitted(minThrottleLimit)
	ev := &event{invocation: new(invocation), act: act, size: largeBytes, progress: eventProgress{state: eventYielded}}
	if !throttle.mayRun(ev) {
		t.Error("a resumed event queues again for its input")
	}
	for range 2 {
		act.load.sealed(bulkBytes, 0)
	}
	if throttle.mayRun(ev) {
		t.Error("a resumed event does not queue after two bulk batches")
	}
}

// A slow disk must not reduce the node to one large event at a time.
func TestSlowCommitsKeepTheLowestLimit(t *testing.T) {
	throttle := newWriteThrottle()
	for range 30 {
		throttle.submitted(bulkBytes)
		throttle.resolved(bulkBytes, 2*slowCommit)
	}
	for i := range 5 {
		if got, want := throttle.tryAcquire(new(activation), bulkBytes), i < 4; got != want {
			t.Errorf("tryAcquire() with %d events of 128 KiB in flight = %v, want %v", i, got, want)
		}
	}
}
