package raftlib

import (
	"os"
	"strings"
	"testing"
)

// read is the version of the library of which everything below was read.
const read = "github.com/hashicorp/raft v1.8.0"

// TestVersionWasRead fails when the library's version changes. Read again, in the new
// version, what the list names, mend what does not hold any more, and then change read.
func TestVersionWasRead(t *testing.T) {
	mod, err := os.ReadFile("../../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(mod), "\t"+read+"\n") {
		return
	}
	t.Errorf("go.mod does not have %s. Read again:", read)
	for _, known := range []struct{ where, what, relied string }{
		{"raft.go persistVote", "stores the term of a vote, then its candidate", "raftlog Log.SetUint64, control store"},
		{
			"raft.go requestVote, requestPreVote", "refuse while a leader is known, unless the mark of a transfer is set",
			"raftnet/DESIGN.md: the lease",
		},
		{"raft.go electSelf, preElectSelf", "a text with \"unexpected command\" counts as a granted pre-vote", "raftnet: errors of calls"},
		{"raft.go runFollower, ReloadConfig", "a shorter time-out makes a follower look at its last contact at once", "Campaign, the prompter"},
		{"raft.go leaderLoop, leadershipTransfer", "a leader deposed during a transfer may never answer", "group: handover.go"},
		{"raft.go dispatchLogs, api.go Apply", "which errors prove that an entry entered no log", "group: classify in proposals.go"},
		{"future.go deferError", "Error, and nothing else, reads ShutdownCh", "Raft.WaitContext"},
		{"api.go applyCh", "has room for MaxAppendEntries proposals", "group: launchLocked in proposals.go"},
		{"api.go BootstrapCluster", "stores the term before the entry", "Bootstrap"},
		{"api.go GetConfiguration", "leaves the index of the configuration 0", "group: membership.go, control: the table"},
		{"api.go NewRaft, restoreSnapshot", "with NoSnapshotRestoreOnStart the log behind the snapshot is applied again", "group: fsm.go"},
		{"api.go Shutdown", "leaves futures without an answer; its goroutine of metrics goes on", "group: Group.Close, raftlog Log.GetLog"},
		{"raft.go installSnapshot", "closes the sink, then restores, then cuts the log", "group: install.go"},
		{
			"replication.go replicateTo, updateLastAppended",
			"look for what was sent in the request, which the transport may shorten", "raftnet Port.AppendEntries",
		},
		{"replication.go heartbeat, setLastContact", "any answer without an error counts as contact", "raftnet Port.AppendEntries"},
		{"replication.go pipelineReplicate", "one failed append ends the pipeline", "raftnet: the pipeline"},
		{"replication.go setupAppendEntries", "compares ErrLogNotFound by identity", "raftlog Log.GetLog"},
		{"raft.go processHeartbeat", "may run beside the main loop", "raftnet: passHeartbeat"},
		{"raft.go runFSM, applyBatch", "entries come on one goroutine, in order, without holes", "group: fsm.go"},
		{"log.go MonotonicLogStore, snapshot.go compactLogs", "delete the whole log after an installed snapshot", "raftlog Log.IsMonotonic"},
	} {
		t.Errorf("%s: %s (for %s)", known.where, known.what, known.relied)
	}
}
