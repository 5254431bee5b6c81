package socketbalance

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/peers"
)

const (
	reportPath = "/sockets"
	// A round moves sessions for movePeriod, and then gives the last clients settleTime to reconnect.
	movePeriod, settleTime = 10 * time.Second, time.Second
	pollTimeout            = time.Second
	// minSockets is the number of sockets below which a node leaves them where they are.
	minSockets = 20
)

// Config connects a Balancer to its node.
type Config struct {
	Gateway *gateway.Gateway
	Members peers.MembershipView
	Peers   *peers.AdminRPC
	// Accepting reports whether the node is ready for more clients, and is going to stay in the cluster.
	Accepting func() bool
	Log       *slog.Logger
}

// report is a node's response to a poll.
type report struct {
	Sockets   int  `json:"sockets"`
	Accepting bool `json:"accepting"`
}

// Balancer moves sessions away from its node while that has too many sockets.
type Balancer struct {
	// Immutable after Start.
	cfg     Config
	stop    context.CancelFunc
	running sync.WaitGroup

	policy policy // owned by the goroutine of Start
}

// New returns a Balancer that answers its peers, but moves nothing until Start. Call it before
// cfg.Peers.Serve.
func New(cfg Config) *Balancer {
	b := &Balancer{cfg: cfg, stop: func() {}}
	cfg.Peers.HandlePoll(reportPath, func(*http.Request) (any, error) {
		return report{Sockets: cfg.Gateway.Sockets(), Accepting: cfg.Accepting()}, nil
	})
	return b
}

// Start runs rounds until Close.
func (b *Balancer) Start() {
	ctx, cancel := context.WithCancel(context.Background())
	b.stop = cancel
	b.running.Go(func() {
		for next := time.Now(); retry.Sleep(ctx, time.Until(next)); {
			next = time.Now().Add(movePeriod)
			if b.round(ctx) {
				next = time.Now().Add(settleTime)
			}
		}
	})
}

// Close stops moving sessions.
func (b *Balancer) Close() {
	b.stop()
	b.running.Wait()
}

// round reports whether it has moved sessions.
func (b *Balancer) round(ctx context.Context) bool {
	sockets := b.poll(ctx)
	if sockets == nil {
		b.policy.interrupt()
		return false
	}
	n, futile := b.policy.next(b.cfg.Members.Node, sockets, time.Now())
	if futile {
		b.cfg.Log.Info("moving sessions does not spread the sockets; check that the load balancer can send a client to any node",
			"retry_in", b.policy.pause)
	}
	if n == 0 {
		return false
	}
	moved := b.cfg.Gateway.MoveSessions(ctx, n, movePeriod)
	b.policy.moved += moved
	return moved > 0
}

// poll returns the socket counts of the nodes that accept clients. It returns nil if this node is not
// among them, if it has too few sockets to need the counts, or if a live peer does not respond.
func (b *Balancer) poll(ctx context.Context) map[string]int {
	if b.cfg.Gateway.Sockets() < minSockets || !b.cfg.Accepting() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	others := b.cfg.Members.Others()
	reports, errs := make([]report, len(others)), make([]error, len(others))
	var polls sync.WaitGroup
	for i, peer := range others {
		polls.Go(func() { errs[i] = b.cfg.Peers.Poll(ctx, peer.Node, reportPath, &reports[i]) })
	}
	polls.Wait()
	sockets := map[string]int{b.cfg.Members.Node: b.cfg.Gateway.Sockets()}
	for i, peer := range others {
		if errs[i] != nil {
			return nil
		}
		if reports[i].Accepting {
			sockets[peer.Node] = reports[i].Sockets
		}
	}
	return sockets
}
