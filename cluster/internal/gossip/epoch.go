package gossip

import (
	"fmt"
	"strconv"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
)

// A recovered cluster appends its epoch, in hex, to the cluster ID that it gossips.

const (
	epochNumberBytes = 8
	epochBytes       = epochNumberBytes + 2*len(replica.DirectoryID{})
)

func joinEpoch(cluster string, e replica.Epoch) string {
	if e.Number == 0 {
		return cluster
	}
	return fmt.Sprintf("%s%08x%s", cluster, e.Number, e.Directory)
}

func splitEpoch(text string) (cluster string, e replica.Epoch) {
	if len(text) != clusterIDBytes+epochBytes {
		return text, e
	}
	cluster, epoch := text[:clusterIDBytes], text[clusterIDBytes:]
	number, err := strconv.ParseUint(epoch[:epochNumberBytes], 16, 32)
	if err != nil || number == 0 {
		return text, e
	}
	return cluster, replica.Epoch{Number: uint32(number), Directory: epoch[epochNumberBytes:]}
}

// admitEpoch rejects a member of this cluster that is in another epoch.
func (f *foreignClusterFilter) admitEpoch(member Member) error {
	f.mu.Lock()
	mine := f.meta
	known := f.refused[member.Node] == member.Start
	if mine.Cluster == "" || member.Cluster == "" || mine.Epoch == member.Epoch {
		f.mu.Unlock()
		return nil
	}
	f.refused[member.Node] = member.Start
	f.mu.Unlock()
	switch {
	case member.Epoch.Number > mine.Epoch.Number && f.cfg.OnNewerEpoch != nil:
		f.cfg.OnNewerEpoch(member)
	case !known:
		f.cfg.Log.Warn("refusing a node that was not part of the cluster's recovery; move its data directory aside to add it again",
			"peer", member.Node, "peer_epoch", member.Epoch.Number, "epoch", mine.Epoch.Number)
	}
	return fmt.Errorf("cluster: member %s was not part of the same recovery as this node", member.Node)
}
