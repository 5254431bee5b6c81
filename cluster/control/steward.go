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
	// stewardPause is the time between two looks while something moves, stewardRest
	// while all is as wanted.
	stewardPause = 250 * time.Millisecond
	stewardRest  = 5 * time.Second
	// MaxCalls bounds the calls to other nodes that are on their way.
	MaxCalls = 16
)

// Nodes is how the steward meets the nodes of the cluster, its own among them.
type Nodes interface {
	// Living reports whether gossip sees a node with that data directory.
	Living(directory replica.DirectoryID) bool
	// Report asks a node what it knows at that look.
	Report(ctx context.Context, node string, at group.Look) (Report, error)
	// Change has the owner of a shard make a step. After an error it may still happen.
	Change(ctx context.Context, owner string, c group.Change) error
}

// StewardConfig is what a steward needs.
type StewardConfig struct {
	Group       *Group
	Nodes       Nodes
	Node        string        // the steward's own
	GracePeriod time.Duration // for which a node must be gone until others take its replicas
	// Stepped reports a step that an owner was to make.
	Stepped func(shard placement.ShardID, step placement.StepKind, err error)
	Log     *slog.Logger
	Faults  fault.Set
}

// Steward brings the control group and the shards to what the table wants, one
// step at a time for each group, while this node leads the control group. What
// it knows beyond the table it finds out again; so it may be replaced at any moment.
type Steward struct {
	// Fixed after StartSteward.
	cfg     StewardConfig
	group   *Group
	log     *slog.Logger
	rest    time.Duration // stewardRest, or the heartbeat time-out if that is longer, as in virtual time
	wake    chan struct{} // one slot: something may have to be done
	cancel  context.CancelFunc
	running sync.WaitGroup

	// Owned by run.
	known knowledge
	told  *moveLog

	progress atomic.Pointer[Moves] // as of the last look
}

// StartSteward starts one.
func StartSteward(cfg StewardConfig) *Steward {
	heartbeat := time.Duration(cfg.Group.Table().HeartbeatMS) * time.Millisecond
	s := &Steward{cfg: cfg, group: cfg.Group, log: cfg.Log, rest: max(stewardRest, heartbeat), wake: make(chan struct{}, 1)}
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	s.running.Go(func() { s.run(ctx) })
	return s
}

// Close returns when the steward does nothing any more.
func (s *Steward) Close() {
	s.cancel()
	s.running.Wait()
}

// Wake makes the steward look again. It does not block.
func (s *Steward) Wake() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Moves returns the progress as of the last look.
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
		// Everything that an earlier leader has decided comes first.
		term := s.group.raft.CurrentTerm()
		if err := s.group.barrier(); err != nil {
			s.pause(ctx, stewardPause)
			continue
		}
		s.lead(ctx, term)
	}
}

// lead looks and acts until this node does not lead any more in that term.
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

// leads reports whether this node still leads in the term of its looks.
func (s *Steward) leads() bool {
	return s.group.raft.State() == raft.Leader && s.group.raft.CurrentTerm() == s.known.at.Term
}

// prove proves that this node led the control group, in the term of its looks, at
// a moment after the call began.
func (s *Steward) prove() error {
	if err := s.group.barrier(); err != nil {
		return fmt.Errorf("cluster: prove leadership of the control group: %w", err)
	}
	if !s.leads() {
		return ErrNoLeader
	}
	return nil
}

// ErrNoLeader means that the control group has no leader now, or none that is known here.
var ErrNoLeader = errors.New("cluster: the control group has no leader that this node knows")

func (s *Steward) pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-s.wake:
	case <-ctx.Done():
	}
}

// look does what is to be done now: marks, the control group, the wish, the feature level,
// and a step of each shard.
func (s *Steward) look(ctx context.Context) (Moves, error) {
	// A node lives if gossip sees the very directory that the table has.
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
		s.log.Info("a node changes its state", "node", m.Node, "from", t.Nodes[m.Node].State, "to", m.State)
		if err := s.group.propose(table.Command{Mark: &m}); err != nil {
			return err
		}
	}
	return nil
}

// place spreads the shards again when the nodes have changed.
func (s *Steward) place() error {
	t := s.group.Table()
	members := t.Members()
	over := fmt.Sprint(members)
	if len(members) == 0 || over == s.known.placed {
		return nil
	}
	if c := spread(t); len(c.Shards) > 0 {
		s.log.Info("shards are to be spread again", "nodes", len(members), "shards", len(c.Shards))
		if err := s.group.propose(table.Command{Place: c}); err != nil {
			return err
		}
	}
	s.known.placed = over
	if gateways := placement.Gateways(members, s.group.Table().Wanted()); len(gateways) > 0 {
		s.log.Warn("there are more nodes than shards: some only pass requests on", "nodes", fmt.Sprint(gateways))
	}
	if len(members) == 2 {
		s.log.Warn("with two nodes each shard has one voter: the loss of that node stops the shard until it is back")
	}
	return nil
}

// raise raises the feature level if every node of the table has said at this look that it reads more.
func (s *Steward) raise() error {
	t := s.group.Table()
	c := raised(t, s.known.levels)
	if c == nil {
		return nil
	}
	if err := s.group.propose(table.Command{Raise: c}); err != nil {
		return err
	}
	s.log.Info("the feature level has risen: from now on no node can go back to an older version", "from", t.FeatureLevel, "to", c.Level)
	return nil
}

// ask asks all living nodes what they know about the shards that they own.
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
				s.log.Debug("a node does not say which shards it owns", "node", name, "error", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			s.known.reports.add(name, report)
		})
	}
	asking.Wait()
}
