package clustersim

import (
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"
)

// hashicorp/raft v1.8.0 leaks two goroutines if a leader is deposed while it transfers leadership
// to a lagging follower. One blocks in leadershipTransfer, sending to a replication goroutine that
// has exited. The other waits for the first. No other leak is tolerated.
const (
	leakedTransfer = "github.com/hashicorp/raft.(*Raft).leadershipTransfer"
	leakedWatcher  = "github.com/hashicorp/raft.(*Raft).leaderLoop.func2"
)

// FindLeaks returns an error if goroutines have leaked, ignoring known leaks in dependencies. Call
// it from TestMain.
func FindLeaks() error {
	return goleak.Find(libraryLeaks()...)
}

func libraryLeaks() []goleak.Option {
	return []goleak.Option{goleak.IgnoreAnyFunction(leakedTransfer), goleak.IgnoreAnyFunction(leakedWatcher)}
}

// Bubble is like synctest.Test, but tolerates known goroutine leaks in dependencies.
func Bubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	var bubble string
	defer func() { ignoreKnownLeaks(t, bubble, recover()) }()
	synctest.Test(t, func(t *testing.T) {
		bubble = bubbleName()
		test(t)
	})
}

// bubbleName returns the suffix that identifies this bubble in goroutine stack headers.
func bubbleName() string {
	buf := make([]byte, 256)
	head, _, _ := strings.Cut(string(buf[:runtime.Stack(buf, false)]), "\n")
	at := strings.Index(head, "synctest bubble ")
	if at < 0 {
		return ""
	}
	return strings.TrimSuffix(head[at:], ":")
}

// ignoreKnownLeaks swallows a synctest panic caused by the known leaks and re-raises any other.
func ignoreKnownLeaks(t *testing.T, bubble string, panicked any) {
	t.Helper()
	if panicked == nil {
		return
	}
	buf := make([]byte, 16<<20)
	left := 0
	for goroutine := range strings.SplitSeq(string(buf[:runtime.Stack(buf, true)]), "\n\n") {
		head, stack, _ := strings.Cut(goroutine, "\n")
		if bubble == "" || !strings.HasSuffix(head, bubble+":") {
			continue
		}
		left++
		if !strings.Contains(stack, leakedTransfer+"(") && !strings.Contains(stack, leakedWatcher+"(") {
			panic(panicked)
		}
	}
	if left == 0 {
		panic(panicked)
	}
	t.Logf("hashicorp/raft leaked %d goroutines", left)
}
