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
