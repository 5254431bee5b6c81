//go:build faults

package cmd

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	actorfault "github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/cluster"
	clusterfault "github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// MistakeVariable names the environment variable that breaks a node on purpose. Only programs that are built with
// the tag "faults" read it.
const MistakeVariable = "HOLDFAST_MISTAKE"

// makeMistakes has the node do wrong what the environment says, so that it can be tested whether that is noticed.
func makeMistakes(cfg *holdfast.Config, s IOStreams) error {
	name, ok := s.LookupEnv(MistakeVariable)
	if !ok {
		return nil
	}
	ofActor := map[string]actorfault.Fault{
		"ungated": actorfault.Ungated, "unproved": actorfault.Unproved, "rerun": actorfault.Rerun, "early-answer": actorfault.EarlyAnswer,
		"early-alarm": actorfault.EarlyAlarm, "no-replay": actorfault.NoReplay, "no-filter": actorfault.NoFilter,
	}
	ofCluster := map[string]clusterfault.Fault{
		"no-fence": clusterfault.NoFence, "own-before-open": clusterfault.OwnBeforeOpen, "vote-empty": clusterfault.VoteEmpty,
		"ack-before-sync": clusterfault.AckBeforeSync, "never-silent": clusterfault.NeverSilent,
	}
	hooks := &cfg.Platform.Hooks
	if mistake, ok := ofActor[name]; ok {
		hooks.Host = func(c *actor.Config) { *c = c.WithFaults(mistake) }
		hooks.Relay = func(c *relay.Config) { *c = c.WithFaults(mistake) }
		return nil
	}
	if mistake, ok := ofCluster[name]; ok {
		hooks.Cluster = func(c *cluster.Config) { *c = c.WithFaults(mistake) }
		return nil
	}
	known := append(slices.Collect(maps.Keys(ofActor)), slices.Collect(maps.Keys(ofCluster))...)
	slices.Sort(known)
	return fmt.Errorf("%s is %q: want one of %s", MistakeVariable, name, strings.Join(known, ", "))
}
