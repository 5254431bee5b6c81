package suite

import (
	"context"
	"net"
	"slices"
	"testing"
	"time"
)

// Target is the system under test. Each case uses an object with a random name, so cases can share
// a target, even concurrently.
type Target struct {
	// URL returns the base URL of a node, such as http://127.0.0.1:8080. Each call may return a
	// different node.
	URL func() string

	// Dial connects to a node. If it is nil, the real network is used.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)

	// Elapse advances time. If it is nil, cases that depend on time are skipped.
	Elapse func(d time.Duration)

	// Restart restarts all nodes with their data and waits until they are ready. If it is nil,
	// cases that need a restart are skipped.
	Restart func()

	// RetryNotOwner retries requests that are rejected with not_owner. Set it if ownership may
	// change during the run, as it can on an overloaded machine.
	RetryNotOwner bool
}

// Case is one test.
type Case struct {
	Name string
	Run  func(t *testing.T, target Target)
}

// Run runs all cases as subtests.
func Run(t *testing.T, target Target) {
	t.Helper()
	for _, c := range Cases() {
		t.Run(c.Name, func(t *testing.T) { c.Run(t, target) })
	}
}

// Cases returns all cases.
func Cases() []Case {
	return slices.Concat(
		class("Counter", counterCases()),
		class("UserSession", userSessionCases()),
		class("ChatRoom", chatRoomCases()),
		class("DocumentEditor", documentEditorCases()),
		class("GameSession", gameSessionCases()),
		class("CoordinationService", coordinationCases()),
		class("EventStore", eventStoreCases()),
	)
}

// objectTestCase is a case that runs on a new object.
type objectTestCase struct {
	name string
	run  func(o *objectClient)
}

func class(name string, scripts []objectTestCase) []Case {
	cases := make([]Case, len(scripts))
	for i, s := range scripts {
		cases[i] = Case{name + "/" + s.name, func(t *testing.T, target Target) {
			t.Helper()
			s.run(newObjectClient(t, target, name))
		}}
	}
	return cases
}
