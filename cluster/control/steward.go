package control

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

const (
	// Intervals between rounds during a rebalance and when settled.
	stewardPause = 250 * time.Millisecond
	stewardRest  = 5 * time.Second
	// MaxConcurrentRPCs limits the fan-out of requests to other nodes.
	MaxCalls = 16
)

// Nodes gives the rebalancer access to all nodes, including the local one.
type Nodes interface {
	// IsAlive reports whether gossip sees a node with the given data directory.
	Living(directory replica.DirectoryID) bool
	// Report fetches a node's report for a round.
	Report(ctx context.Context, node string, at group.Look) (Report, error)
	// Change asks a shard's owner to execute a step. After an error the outcome is unknown.
	Change(ctx context.Context, owner string, c group.Change) error
}

// RebalancerConfig configures a Rebalancer.
type StewardConfig struct {
	Group       *Group
	Nodes       Nodes
	Node        string        // name of the local node
	GracePeriod time.Duration // how long a node must be down before it is replaced
	// Stepped is called with the result of each shard step.
	Stepped func(shard placement.ShardID, step placement.StepKind, err error)
	Log     *slog.Logger
	Faults  fault.Set
}

// Rebalancer reconciles the control group and the shards with the table, one step per group and
// round, while this node is the control leader. The table is its only durable state, so leadership
// may change at any time.
type Steward struct {
	// Immutable.
	cfg     StewardConfig
	group   *Group
	log     *slog.Logger
	rest    time.Duration // at least the heartbeat timeout
	wake    chan struct{} // capacity 1
	cancel  context.CancelFunc
	running sync.WaitGroup

	// Owned by run.
	known knowledge
	told  *moveLog

	progress atomic.Pointer[Moves] // as of the last round
}

// StartRebalancer starts a Rebalancer, which runs until Close.
func StartSteward(cfg StewardConfig) *Steward {
	heartbeat := time.Duration(cfg.Group.Table().HeartbeatMS) * time.Millisecond
	s := &Steward{cfg: cfg, group: cfg.Group, log: cfg.Log, rest: max(stewardRest, heartbeat), wake: make(chan struct{}, 1)}
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	s.running.Go(func() { s.run(ctx) })
	return s
}

// Close stops the rebalancer and waits for it to exit.
func (s *Steward) Close() {
	s.cancel()
	s.running.Wait()
}

// Wake triggers a round. It does not block.
func (s *Steward) Wake() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Progress returns the result of the last round.
func (s *Steward) Moves() Moves {
	if m := s.progress.Load(); m != nil {
		return *m
	}
	return Moves{}
}

func (s *Steward) run(ctx context.Context) {
	for ctx.Err() == nil {
		if s.group.raft.State() != raft.Leader {
			s.progress.Store(&Moves{})
			select {
			case <-s.group.raft.LeaderCh():
			case <-ctx.Done():
			}
			continue
		}
		// Apply the commands of earlier leaders first.
		term := s.group.raft.CurrentTerm()
		if err := s.group.barrier(); err != nil {
			s.pause(ctx, stewardPause)
			continue
		}
		s.lead(ctx, term)
	}
}

// lead runs rounds as long as this node is the leader of term.
func (s *Steward) lead(ctx context.Context, term uint64) {
	s.known = newKnowledge(term)
	s.told = newMoveLog(s.log)
	for ctx.Err() == nil && s.leads() {
		moves, err := s.look(ctx)
		if ctx.Err() == nil {
			s.told.tried(err, time.Now())
		}
		moves.Leading = true
		moves.Settled = moves.Settled && err == nil
		s.told.note(moves, time.Now())
		s.progress.Store(&moves)
		if moves.Settled {
			s.pause(ctx, s.rest)
		} else {
			s.pause(ctx, stewardPause)
		}
		s.known.at.Number++
	}
}

// isLeader reports whether this node still leads in the term of the current round.
func (s *Steward) leads() bool {
	return s.group.raft.State() == raft.Leader && s.group.raft.CurrentTerm() == s.known.at.Term
}

// verifyLeader proves that this node led in the current round's term at some point during the call.
func (s *Steward) prove() error {
	if err := s.group.barrier(); err != nil {
		return fmt.Errorf("cluster: verify control group leadership: %w", err)
	}
	if !s.leads() {
		return ErrNoLeader
	}
	return nil
}

// ErrNoLeader means that this node knows no control leader.
var ErrNoLeader = errors.New("cluster: control group leader unknown")

func (s *Steward) pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-s.wake:
	case <-ctx.Done():
	}
}

// reconcile runs one round.
func (s *Steward) look(ctx context.Context) (Moves, error) {
	// A node is alive only if gossip shows the same directory as the table.
	s.known.see(s.group.Table(), func(name string, node table.Node) bool {
		directory, err := replica.ParseDirectoryID(node.DirectoryID)
		return name == s.cfg.Node || err == nil && s.cfg.Nodes.Living(directory)
	}, time.Now())
	if err := s.markNodes(); err != nil {
		return Moves{}, err
	}
	kind, err := s.stepControl(ctx)
	if err != nil {
		return Moves{}, err
	}
	if err := s.place(); err != nil {
		return Moves{}, err
	}
	s.ask(ctx)
	if err := s.raise(); err != nil {
		return Moves{}, err
	}
	moves, err := s.stepShards(ctx)
	moves.Settled = moves.Settled && kind == placement.StepNone
	return moves, err
}

func (s *Steward) markNodes() error {
	t := s.group.Table()
	for _, m := range marks(t, s.known.alive, s.known.gone, time.Now(), s.cfg.GracePeriod) {
		s.log.Info("node state changed", "node", m.Node, "from", t.Nodes[m.Node].State, "to", m.State)
		if err := s.group.propose(table.Command{Mark: &m}); err != nil {
			return err
		}
	}
	return nil
}

// updatePlacement recomputes the wanted placement if the members have changed.
func (s *Steward) place() error {
	t := s.group.Table()
	members := t.Members()
	over := fmt.Sprint(members)
	if len(members) == 0 || over == s.known.placed {
		return nil
	}
	if c := spread(t); len(c.Shards) > 0 {
		s.log.Info("rebalance started", "nodes", len(members), "shards", len(c.Shards))
		if err := s.group.propose(table.Command{Place: c}); err != nil {
			return err
		}
	}
	s.known.placed = over
	if gateways := placement.Gateways(members, s.group.Table().Wanted()); len(gateways) > 0 {
		s.log.Warn("more nodes than shards: some nodes only forward requests", "nodes", fmt.Sprint(gateways))
	}
	if len(members) == 2 {
		s.log.Warn("two-node cluster is not fault tolerant: each shard has one voter and is unavailable while that node is down")
	}
	return nil
}

// raiseFeatureLevel raises the level if all members reported a higher one in this round.
func (s *Steward) raise() error {
	t := s.group.Table()
	c := raised(t, s.known.levels)
	if c == nil {
		return nil
	}
	if err := s.group.propose(table.Command{Raise: c}); err != nil {
		return err
	}
	s.log.Info("feature level raised; nodes can no longer be downgraded", "from", t.FeatureLevel, "to", c.Level)
	return nil
}

// collectReports fetches the reports of all live nodes.
func (s *Steward) ask(ctx context.Context) {
	at := s.known.at
	s.known.reports = newReports()
	var mu sync.Mutex // guards the reports
	var asking sync.WaitGroup
	slots := make(chan struct{}, MaxCalls)
	for name := range s.group.Table().Nodes {
		if !s.known.alive[name] {
			continue
		}
		asking.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			report, err := s.cfg.Nodes.Report(ctx, name, at)
			if err != nil {
				s.log.Debug("failed to fetch shard report", "node", name, "error", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			s.known.reports.add(name, report)
		})
	}
	asking.Wait()
}
