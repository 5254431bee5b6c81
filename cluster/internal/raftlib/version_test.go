package raftlib

import (
	"os"
	"strings"
	"testing"
)

const reviewedVersion = "github.com/hashicorp/raft v1.8.0"

// assumptions lists the implementation details of hashicorp/raft, with the code that relies on each.
const assumptions = `
persistVote stores the term, then the candidate (raftlog.stableStore, the control store)
requestVote and requestPreVote deny while a leader is known, except in a transfer (raftnet.lease)
preElectSelf counts an "unexpected command" error as a granted pre-vote (raftnet's RPC errors)
ReloadConfig with a shorter timeout makes a follower check its last contact (Raft.Campaign)
leadershipTransfer can block forever if replication to its target is blocked (raftnet FindSuccessor)
Apply and dispatchLogs return only three errors that prove rejection (group.classify)
applyCh holds MaxAppendEntries proposals (group submitLocked)
deferError.Error, and nothing else, reads ShutdownCh (Raft.WaitContext)
BootstrapCluster stores the term before the entry (Bootstrap)
GetConfiguration reports index 0 (group.membership, the cluster table)
NewRaft with NoSnapshotRestoreOnStart replays the log after the snapshot (group.shardFSM)
Shutdown leaves futures unresolved and the metrics goroutine running (Raft.Wait, raftlog GetLog)
installSnapshot closes the sink, restores, then truncates the log (group.snapshotStore)
replicateTo and updateLastAppended read the sent entries from the request (raftnet AppendEntries)
heartbeat counts every response without an error as contact (raftnet AppendEntries, fastHeartbeat)
pipelineReplicate ends at the first failed append (raftnet.appendPipeline)
replicateTo compares ErrLogNotFound with == (raftlog GetLog)
processHeartbeat runs concurrently with the main loop (raftnet fastHeartbeat)
runFSM applies entries on one goroutine, in order, without gaps (group.shardFSM)
installSnapshot empties a MonotonicLogStore (raftlog IsMonotonic)`

func TestRaftVersionWasReviewed(t *testing.T) {
	mod, err := os.ReadFile("../../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(mod), "\t"+reviewedVersion+"\n") {
		t.Errorf("go.mod no longer requires %s. Check these assumptions, then update reviewedVersion:%s", reviewedVersion, assumptions)
	}
}
