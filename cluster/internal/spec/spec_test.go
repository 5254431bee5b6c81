package spec

import (
	"flag"
	"strings"
	"testing"
)

var exhaustive = flag.Bool("exhaustive", false, "explore the lease model with two messages in flight, and more split scenarios (make spec)")

// The invariants hold with all rules, and disabling any one rule breaks them.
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
		{"lease starts at the response", LeaseRules{LeaseFromReceipt: true}, false},
		{"delayed response counts as proof", LeaseRules{TrustLateResponse: true}, false},
		{"non-voter counts toward the quorum", LeaseRules{Follower: true, NonVotersCount: true}, false},
		{"a vote right after a restart", LeaseRules{VoteAfterRestart: true}, false},
		{"TimeoutNow without a term", LeaseRules{TimeoutNowAnyTerm: true}, false},
		{"a lease during a handover", LeaseRules{LeaseInHandover: true}, false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { check(t, Explore(NewLeaseState(), test.rules.Next), test.sound) })
	}
}

func TestFence(t *testing.T) {
	tests := []struct {
		name  string
		rules FenceRules
		sound bool
	}{
		{"all rules", FenceRules{}, true},
		{"owner keeps proposing after a rejection", FenceRules{KeepProposing: true}, true}, // safe because of the fence
		{"sequence number ignored", FenceRules{IgnoreSequence: true}, false},
		{"epoch ignored", FenceRules{IgnoreEpoch: true}, false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { check(t, Explore(FenceState{}, test.rules.Next), test.sound) })
	}
}

func check(t *testing.T, r Result, sound bool) {
	t.Helper()
	t.Logf("%d states; %s\n  %s", r.States, r.Violation, strings.Join(r.Trace, "\n  "))
	if sound != (r.Violation == "") {
		t.Errorf("violation = %q, want one: %v", r.Violation, !sound)
	}
}
