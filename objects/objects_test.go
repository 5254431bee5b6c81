package objects_test

import (
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/holdfast-dev/holdfast/objects/suite"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestClasses runs the conformance suite on one in-memory node in virtual time.
func TestClasses(t *testing.T) {
	for _, c := range suite.Cases() {
		t.Run(c.Name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Second) }) // net/http delays closing a connection with an unread body
				d := newTestGateway(t)
				c.Run(t, suite.Target{
					URL:  func() string { return "http://gateway" },
					Dial: d.dial,
					Elapse: func(elapsed time.Duration) {
						time.Sleep(elapsed)
						synctest.Wait()
					},
					Restart: d.restart,
				})
			})
		})
	}
}
