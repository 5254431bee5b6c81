package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
	"github.com/holdfast-dev/holdfast/internal/activity"
	"github.com/holdfast-dev/holdfast/placement"
)

// maxProblems limits how many problems the table shows. The JSON output lists all of them.
const maxProblems = 10

// errDegraded makes the program exit with the code exitNegative.
var errDegraded = errors.New("the cluster is degraded: some shards may be unavailable")

// clusterSummary is the JSON output of the status command.
type clusterSummary struct {
	ClusterID    string                     `json:"cluster_id"`
	SeenBy       placement.NodeID           `json:"seen_by"`
	State        cluster.Condition          `json:"state"`
	Nodes        int                        `json:"nodes"`
	NodesUp      int                        `json:"nodes_up"` // alive and responding
	Shards       int                        `json:"shards"`
	WantedShards int                        `json:"wanted_shards"` // exceeds Shards while shards are being split
	TooFewShards bool                       `json:"too_few_shards"`
	ByState      map[cluster.Condition]int  `json:"shards_by_state"`
	Epoch        uint32                     `json:"epoch"`
	Control      cluster.Condition          `json:"control"`
	Backup       *backupSummary             `json:"backup"`    // nil if no node backs up
	Rebalance    *cluster.RebalanceOverview `json:"rebalance"` // nil if no data remains to be copied
	Busy         []cluster.BusyNode         `json:"busy"`
	Problems     []string                   `json:"problems"`
}

// backupSummary is what the backup location can restore.
type backupSummary struct {
	// RestorableUntil is the time before which a restore has every acknowledged write. It is zero if there
	// is none, or if no node has read the location.
	RestorableUntil time.Time `json:"restorable_until,omitzero"`

	text string
}

// summarizeBackup also returns the problem of the backup, if it has one.
func summarizeBackup(reports []activity.NodeReport) (s *backupSummary, problem string) {
	for _, report := range reports {
		switch b := report.Backup; {
		case !b.RestorableUntil.IsZero():
			age := max(report.Time.Sub(b.RestorableUntil), 0).Round(time.Second)
			return &backupSummary{b.RestorableUntil, fmt.Sprintf("restorable until %s (%v ago)", formatTime(b.RestorableUntil), age)}, b.Problem
		case b.Checked:
			return &backupSummary{text: "not restorable"}, b.Problem
		case b.IntervalSeconds > 0:
			s = &backupSummary{text: "unknown: the owner of shard 0 has not read the location"}
		}
	}
	return s, ""
}

func newStatusCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Summarize the health of the cluster",
		Long: `Summarize the health of the cluster, as seen from one node. It lists problems of nodes, shards,
clocks, settings, projects and backups. It also names any node that stays much busier than the
others although handing shards over cannot help, and the object that causes this.

The exit code is 3 if any shard has no known owner. A node that is down does not make the
cluster degraded while every shard has a quorum and an owner.`,
		Args: command.NoArgs,
	}
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, _ []string) error {
		o, err := node.Overview(ctx)
		if err != nil {
			return err
		}
		var reports activity.Report
		if err := node.Call(ctx, http.MethodGet, "/activity?seconds=1", &reports); err != nil {
			return err
		}
		summary := summarize(o, reports)
		if err := node.Print(summary, summary.write); err != nil {
			return err
		}
		if o.State.Degraded() {
			return errDegraded
		}
		return nil
	})
}

func summarize(o cluster.Overview, reports activity.Report) clusterSummary {
	s := clusterSummary{
		ClusterID: o.ClusterID, SeenBy: o.SeenBy, State: o.State, Nodes: len(o.Nodes), Shards: len(o.Shards),
		ByState: make(map[cluster.Condition]int), Problems: []string{}, Epoch: o.Epoch, Control: o.Control,
		Rebalance: o.Rebalance, Busy: o.Busy, WantedShards: o.WantedShards, TooFewShards: o.TooFewShards,
	}
	if o.Control.Degraded() {
		s.Problems = append(s.Problems, controlProblem(o.Control))
	}
	up := make(map[placement.NodeID]bool)
	for _, node := range o.Nodes {
		if node.Alive && node.Responded {
			s.NodesUp++
			up[node.Name] = true
		}
		s.Problems = append(s.Problems, nodeProblems(node)...)
	}
	var problem string
	if s.Backup, problem = summarizeBackup(reports.Nodes); problem != "" {
		s.Problems = append(s.Problems, problem)
	}
	for _, report := range reports.Nodes {
		for _, problem := range report.Problems {
			s.Problems = append(s.Problems, fmt.Sprintf("node %s: %s", report.Node, problem))
		}
	}
	for _, shard := range o.Shards {
		s.ByState[shard.State]++
		s.Problems = append(s.Problems, shardProblems(shard, up)...)
	}
	s.Problems = append(s.Problems, quorumProblems(o)...)
	return s
}

// controlProblem describes a control group without a leader.
func controlProblem(c cluster.Condition) string {
	switch c {
	case cluster.ConditionLost:
		return "control group: a majority of its voters lost their data; stop all nodes and run 'holdfast recover cluster'"
	case cluster.ConditionNoQuorum:
		return "control group: no quorum; start the nodes that are down, or run 'holdfast recover cluster' if their data is lost"
	default:
		return "control group: no leader (quorum available, election pending)"
	}
}

// quorumProblems describes the shards that have no quorum.
func quorumProblems(o cluster.Overview) (problems []string) {
	recovery := "'holdfast recover shards'"
	if o.Control == cluster.ConditionLost || o.Control == cluster.ConditionNoQuorum {
		recovery = "'holdfast recover cluster'"
	}
	for _, s := range o.Shards {
		switch s.State {
		case cluster.ConditionLost:
			problems = append(problems, fmt.Sprintf("shard %d: a majority of its replicas lost their data; run %s", s.Shard, recovery))
		case cluster.ConditionNoQuorum:
			problems = append(problems, fmt.Sprintf("shard %d: no quorum; start the nodes that are down, or run %s if their data is lost",
				s.Shard, recovery))
		default:
		}
	}
	return problems
}

func nodeProblems(n cluster.NodeOverview) (problems []string) {
	add := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	switch {
	case n.Emptied:
		add("node %s is running without its data directory, and has not rejoined", n.Name)
	case n.State == "gone":
		add("node %s has been down for longer than the grace period; its replicas are being rebalanced", n.Name)
	case !n.Alive && n.State != "left":
		add("node %s is down", n.Name)
	case n.Alive && !n.Responded:
		add("node %s is unreachable", n.Name)
	}
	if n.State == "leaving" {
		add("node %s is being decommissioned: %d replicas remain", n.Name, n.Replicas)
	}
	if n.Draining != nil && *n.Draining {
		add("node %s is draining or drained", n.Name)
	}
	if n.StorageFull != nil && *n.StorageFull {
		add("node %s is low on disk space and rejects writes", n.Name)
	}
	if n.LogStalled != nil && *n.LogStalled {
		add("node %s has an unresponsive disk; its shards fail over", n.Name)
	}
	if n.SetAside != nil && *n.SetAside > 0 {
		add("node %s has set aside %d replicas, which may hold acknowledged writes that the cluster lacks; "+
			"see docs/operations/disaster-recovery.md", n.Name, *n.SetAside)
	}
	return problems
}

func shardProblems(s cluster.ShardOverview, up map[placement.NodeID]bool) (problems []string) {
	switch s.State {
	case cluster.ConditionNoOwner:
		problems = append(problems, fmt.Sprintf("shard %d: no leader (quorum available, election pending)", s.Shard))
	case cluster.ConditionUnknown:
		var unreachable []placement.NodeID
		for _, r := range s.Replicas {
			if !up[r.Node] {
				unreachable = append(unreachable, r.Node)
			}
		}
		problem := fmt.Sprintf("shard %d: leader unknown", s.Shard)
		if len(unreachable) > 0 {
			problem += " (" + joinNames(unreachable) + " unreachable)"
		}
		problems = append(problems, problem)
	default:
	}
	for _, r := range s.Replicas {
		if r.Stalled {
			problems = append(problems, fmt.Sprintf("shard %d: the replica on %s is stalled (disk unresponsive)", s.Shard, r.Node))
		}
		if r.Stopped != "" {
			problems = append(problems, fmt.Sprintf("shard %d: the replica on %s has stopped: %s", s.Shard, r.Node, r.Stopped))
		}
	}
	return problems
}

func describeBusy(n cluster.BusyNode) string {
	text := fmt.Sprintf("node %s has %.1f times the mean load, and no handover can help: ", n.Node, n.Ratio)
	if n.Object == "" {
		return text + "its busy shards are too few, or their replicas are on busy nodes"
	}
	return text + fmt.Sprintf("the object %q causes most of it", n.Object)
}

func (s clusterSummary) write(w io.Writer) error {
	var states []string
	for _, c := range cluster.Conditions() {
		if count := s.ByState[c]; count > 0 {
			states = append(states, fmt.Sprintf("%d %s", count, c))
		}
	}
	var t texttable.Table
	t.Add("cluster", s.ClusterID)
	if s.Epoch > 0 {
		t.Add("epoch", s.Epoch)
	}
	t.Add("seen by", s.SeenBy)
	t.Add("state", s.State)
	t.Add("nodes", fmt.Sprintf("%d of %d up", s.NodesUp, s.Nodes))
	t.Add("shards", fmt.Sprintf("%d: %s", s.Shards, strings.Join(states, ", ")))
	if s.WantedShards > s.Shards {
		next := placement.Parent(placement.ShardID(s.Shards))
		t.Add("splitting", fmt.Sprintf("%d of %d shards; shard %d is next", s.Shards, s.WantedShards, next))
	}
	if s.TooFewShards {
		t.Add("advice", fmt.Sprintf("%d shards cannot spread the load evenly over %d nodes; run 'holdfast shards double'",
			s.WantedShards, s.Nodes))
	}
	if s.Rebalance != nil {
		t.Add("rebalance", describeRebalance(*s.Rebalance))
	}
	if s.Backup != nil {
		t.Add("backup", s.Backup.text)
	}
	for _, node := range s.Busy {
		t.Add("load", describeBusy(node))
	}
	for i, problem := range s.Problems {
		if i == maxProblems {
			t.Add("problem", fmt.Sprintf("and %d more: -o json shows all", len(s.Problems)-i))
			break
		}
		t.Add("problem", problem)
	}
	return t.Write(w)
}

func describeRebalance(r cluster.RebalanceOverview) string {
	text := fmt.Sprintf("%s of %s copied", formatBytes(r.CopiedBytes), formatBytes(r.TotalBytes))
	if r.SecondsLeft == nil {
		return text
	}
	return fmt.Sprintf("%s, about %v left", text, time.Duration(*r.SecondsLeft)*time.Second)
}

func newMembersCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "members",
		Short: "List the nodes of the cluster",
		Long: `List the nodes of the cluster, as seen from one node. STATE is one of:

  up           responding
  down         reported dead by gossip
  emptied      running without its data directory
  unreachable  alive in gossip, but did not respond within a second
  draining     handing its shards over, or drained
  leaving      being decommissioned
  left         decommissioned
  gone         down for longer than the grace period

OWNED counts the shards that a node owns, and PREFERRED those for which it is the preferred
owner. Unknown values are shown as ?.`,
		Args: command.NoArgs,
	}
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, _ []string) error {
		o, err := node.Overview(ctx)
		if err != nil {
			return err
		}
		var t texttable.Table
		t.Add("NAME", "ZONE", "STATE", "START", "ADDRESS", "OWNED", "PREFERRED", "REPLICAS")
		for _, n := range o.Nodes {
			t.Add(n.Name, n.Zone, memberState(n), n.Start, n.Address, orUnknown(n.Owned), n.Preferred, n.Replicas)
		}
		return node.Print(o.Nodes, t.Write)
	})
}

// memberState returns the STATE column for a node. If several states apply, the first case wins.
func memberState(n cluster.NodeOverview) string {
	switch {
	case n.State == "left" || n.State == "gone":
		return n.State
	case n.Emptied:
		return "emptied"
	case !n.Alive:
		return "down"
	case !n.Responded:
		return "unreachable"
	case n.State == "leaving":
		return n.State
	case n.Draining != nil && *n.Draining:
		return "draining"
	default:
		return "up"
	}
}

func orUnknown[T int | uint64](n *T) string {
	if n == nil {
		return "?"
	}
	return strconv.FormatUint(uint64(*n), 10)
}

func newShardsCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "shards",
		Short: "List shards with their owners, replicas and rebalance steps",
		Long: `List the shards with their owners, replicas and rebalance steps, as seen from one node.

STATE is ok, moving, reduced (available, but a replica is missing), unknown, no_owner,
no_quorum or lost. PREFERRED is the preferred owner. LAG is the number of committed
log entries that the slowest replica has not applied. Unknown values are shown as ?.

Replicas are voters unless marked:

  +  non-voter
  ~  not in the Raft group (about to be added or deleted)
  !  unreachable, stalled or stopped`,
		Args: command.NoArgs,
	}
	cmd.AddCommand(newDoubleCommand(s))
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, _ []string) error {
		o, err := node.Overview(ctx)
		if err != nil {
			return err
		}
		var t texttable.Table
		t.Add("SHARD", "STATE", "OWNER", "TERM", "PREFERRED", "REPLICAS", "LAG", "MOVE")
		for _, shard := range o.Shards {
			home, move := "", ""
			if len(shard.Wanted) > 0 {
				home = string(shard.Wanted[0])
			}
			if shard.Step != nil {
				move = strings.TrimSpace(shard.Step.Step + " " + string(shard.Step.Node))
			}
			term := orUnknown(&shard.Term)
			if shard.Owner == "" {
				term = "?"
			}
			t.Add(shard.Shard, shard.State, shard.Owner, term, home, replicaNames(shard.Replicas), maxLag(shard.Replicas), move)
		}
		return node.Print(o.Shards, t.Write)
	})
}

func replicaNames(replicas []cluster.ReplicaOverview) string {
	names := make([]string, len(replicas))
	for i, r := range replicas {
		names[i] = string(r.Node)
		switch r.Role {
		case cluster.RoleNonvoter:
			names[i] += "+"
		case cluster.RoleOutside:
			names[i] += "~"
		}
		if r.Stopped != "" || r.Stalled || r.Healthy != nil && !*r.Healthy {
			names[i] += "!"
		}
	}
	return strings.Join(names, ",")
}

func maxLag(replicas []cluster.ReplicaOverview) string {
	var most uint64
	for _, r := range replicas {
		if r.Role == cluster.RoleOutside {
			continue
		}
		if r.Lag == nil {
			return "?"
		}
		most = max(most, *r.Lag)
	}
	return orUnknown(&most)
}
