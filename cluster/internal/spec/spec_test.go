package spec

import (
	"flag"
	"strings"
	"testing"
)

var exhaustive = flag.Bool("exhaustive", false, "visit the 3.3 million states of the lease with two messages under way; make spec does")

// With all rules nothing goes wrong, whatever happens in whatever order; without any one of them something does.
func TestLease(t *testing.T) {
	sound := LeaseRules{Messages: 1}
	if *exhaustive {
		sound = LeaseRules{}
	}
	tests := []struct {
		name  string
		rules LeaseRules
		sound bool
	}{
		{"all rules", sound, true},
		{"a lease from the receipt of the answer", LeaseRules{LeaseFromReceipt: true}, false},
		{"a late answer as a proof", LeaseRules{LateAnswerProves: true}, false},
		{"a follower without a vote in the quorum", LeaseRules{Follower: true, NonVotersCount: true}, false},
		{"a vote right after a restart", LeaseRules{VoteAfterRestart: true}, false},
		{"TimeoutNow without a term", LeaseRules{TimeoutNowAnyTerm: true}, false},
		{"a lease during a handover", LeaseRules{LeaseInHandover: true}, false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { check(t, Explore(NewLease(), test.rules.Next), test.sound) })
	}
}

func TestFence(t *testing.T) {
	tests := []struct {
		name  string
		rules FenceRules
		sound bool
	}{
		{"all rules", FenceRules{}, true},
		{"an owner that goes on after a loss", FenceRules{GoOn: true}, true}, // useless, and harmless
		{"a second proposal after one was lost", FenceRules{AnyNumber: true}, false},
		{"an entry of an ownership that is over", FenceRules{AnyOwnership: true}, false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { check(t, Explore(Fence{}, test.rules.Next), test.sound) })
	}
}

func check(t *testing.T, r Result, sound bool) {
	t.Helper()
	t.Logf("%d states; %s\n  %s", r.States, r.Wrong, strings.Join(r.Trace, "\n  "))
	if sound != (r.Wrong == "") {
		t.Errorf("found %q, want something: %v", r.Wrong, !sound)
	}
}
