package cmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
	"github.com/holdfast-dev/holdfast/placement"
)

const (
	// concurrentVerifications hides the second or two that an idle follower takes to learn of a commit.
	concurrentVerifications = 4
	shownHashBytes          = 12
)

func newVerifyCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Check that the replicas of each shard hold the same data",
		Long: `Make the replicas of each shard hash their data at the same log index, and compare the hashes.
Clients are served meanwhile. Nodes also do this in the background; see --verify-interval.
OUTCOME is one of:

  equal       all replicas hold the same data
  incomplete  some replicas gave no hash, and the others are equal
  repairing   a replica differs from the majority; it is set aside and rebuilt
  different   replicas differ, and none could be replaced

The exit code is 1 unless all shards are equal.`,
		Args: command.NoArgs,
	}
	only := cmd.Flags().UintSlice("shard", nil, "check only these shards")
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, _ []string) error {
		o, err := node.Overview(ctx)
		if err != nil {
			return err
		}
		if err := checkShardFlag(o, *only); err != nil {
			return err
		}
		shards := slices.DeleteFunc(o.Shards, func(s cluster.ShardOverview) bool {
			return len(*only) > 0 && !slices.Contains(*only, uint(s.Shard))
		})
		results := make([]verification, len(shards))
		slots := make(chan struct{}, concurrentVerifications)
		var wg sync.WaitGroup
		for i, shard := range shards {
			slots <- struct{}{}
			wg.Go(func() {
				defer func() { <-slots }()
				results[i] = verifyShard(ctx, node, shard.Shard)
			})
		}
		wg.Wait()
		if err := node.Print(results, func(w io.Writer) error { return writeVerifications(w, results) }); err != nil {
			return err
		}
		if rest := slices.DeleteFunc(results, func(v verification) bool { return v.Outcome == cluster.VerifyEqual }); len(rest) > 0 {
			return fmt.Errorf("the replicas of %d shards differ or could not be compared", len(rest))
		}
		return nil
	})
}

func checkShardFlag(o cluster.Overview, shards []uint) error {
	for _, shard := range shards {
		if shard >= uint(len(o.Shards)) {
			return command.Usage(fmt.Errorf("--shard is %d: want 0 to %d", shard, len(o.Shards)-1))
		}
	}
	return nil
}

// verification is an element of the JSON output of the verify command.
type verification struct {
	cluster.Verification

	Error string `json:"error"` // why the comparison did not start
}

func verifyShard(ctx context.Context, node *adminClient, shard placement.ShardID) verification {
	v, err := node.Verify(ctx, shard)
	if err != nil {
		return verification{cluster.Verification{Shard: shard, Outcome: cluster.VerifyIncomplete}, err.Error()}
	}
	return verification{Verification: v}
}

func writeVerifications(w io.Writer, results []verification) error {
	var t texttable.Table
	t.Add("SHARD", "OUTCOME", "REPLICAS")
	for _, v := range results {
		var replicas []string
		for _, r := range v.Replicas {
			text := string(r.Node)
			if v.Outcome != cluster.VerifyEqual && r.Hash != "" {
				text += "=" + r.Hash[:min(shownHashBytes, len(r.Hash))]
			}
			if r.SetAside {
				text += " (set aside)"
			}
			if r.Error != "" {
				text += " (" + r.Error + ")"
			}
			replicas = append(replicas, text)
		}
		t.Add(v.Shard, v.Outcome, strings.Join(replicas, ", ")+v.Error)
	}
	return t.Write(w)
}
