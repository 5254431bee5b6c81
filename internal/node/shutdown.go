package node

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

// A graceful shutdown runs in phases. Each has its own timeout, so operators can compute a
// termination grace period (see docs/operations/operating.md):
//
//	drainTimeout    shards are handed over
//	StopTimeout     requests in flight finish
//	CloseSpread     WebSockets are closed with code 1012
//	(StopTimeout)   background work finishes, in the time that the requests have left
//	cleanupTimeout  close handshakes finish; objects and peers are notified
//
// Closing the replicas adds up to group.CloseTimeout if a quorum is stalled.
const (
	// drainTimeout limits shard handover. Any remaining shards fail over once the node is gone.
	drainTimeout = 10 * time.Second
	// socketCloseTimeout is how long a client has to complete the WebSocket close handshake.
	socketCloseTimeout = 5 * time.Second
	// minCloseTimeout is the minimum time allowed for closing the components. It applies even if
	// waiting for requests has used up StopTimeout.
	minCloseTimeout = 5 * time.Second

	cleanupTimeout = socketCloseTimeout + minCloseTimeout
)

// Shutdown stops the node gracefully. It is idempotent; see holdfast.Node.Shutdown for the
// contract.
func (n *Node) Shutdown(ctx context.Context) error {
	n.closeOnce.Do(func() {
		n.closeErr = n.shutdown(ctx)
		n.metrics.Close()
	})
	return n.closeErr
}

func (n *Node) shutdown(ctx context.Context) error {
	n.health.Stopping()
	if n.balancer != nil {
		n.balancer.Close()
	}
	if n.server != nil && n.peers != nil { // clients of a standalone node have no other node to reconnect to
		n.server.StartDrain()
	}
	if n.health.Startup() == nil {
		if err := n.handOver(ctx); err != nil {
			n.log.Warn("stopping before all shards were handed over", "error", err)
		}
	}
	left, err := n.finishRequests(ctx)
	if n.gateway != nil {
		n.gateway.Close()
	}
	left = n.finishBackground(ctx, left)
	ctx, cancel := context.WithTimeout(ctx, max(left, minCloseTimeout))
	defer cancel()
	return errors.Join(err, n.closeComponents(ctx))
}

// finishRequests stops accepting client requests, waits for those in flight, and returns the unused
// part of StopTimeout.
func (n *Node) finishRequests(ctx context.Context) (left time.Duration, err error) {
	began := time.Now()
	if n.server != nil {
		ctx, cancel := context.WithTimeout(ctx, n.stopTimeout)
		defer cancel()
		err = n.server.FinishRequests(ctx)
	}
	return n.stopTimeout - time.Since(began), err
}

// finishBackground waits up to limit for the work that outlasts responses and sockets, such as waitUntil.
// It then rejects the embedding program's calls, and returns the unused part of limit.
func (n *Node) finishBackground(ctx context.Context, limit time.Duration) (left time.Duration) {
	began := time.Now()
	if n.server != nil {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		if n.finishWork != nil {
			n.finishWork(ctx)
		}
		n.host.AwaitWaitUntil(ctx)
		n.objects.Close(ctx)
	}
	return limit - time.Since(began)
}

// closeComponents closes the components in reverse start order.
func (n *Node) closeComponents(ctx context.Context) error {
	var errs []error
	n.activity.Close()
	if n.auth != nil {
		n.auth.Close()
	}
	if n.relay != nil {
		n.relay.Close(ctx)
	}
	if n.host != nil {
		errs = append(errs, n.host.Close(ctx))
	}
	if n.backup != nil {
		n.backup.Close(ctx)
	}
	if n.checks != nil {
		n.checks.Close() // after the backup, so that the stored time is not before that of its last round
	}
	if n.peers != nil {
		if n.health.Startup() == nil {
			n.linger(ctx)
		}
		errs = append(errs, n.peers.finishRequests(ctx))
	}
	if n.admission != nil {
		n.admission.Close()
	}
	if n.cluster != nil {
		errs = append(errs, n.cluster.Close())
	}
	if n.peers != nil {
		errs = append(errs, n.peers.close())
	}
	if n.store != nil {
		errs = append(errs, n.store.Close())
	}
	if n.admin != nil {
		errs = append(errs, n.admin.Shutdown(ctx))
	}
	n.health.Close()
	n.servers.wait()
	n.files.close()
	n.budget.Close()
	return errors.Join(errs...)
}

// lingerTime is how long a node keeps redirecting peers after leaving gossip. Without this delay, a
// peer with stale routing could send a request on a closing connection and get an unknown outcome.
const lingerTime = 500 * time.Millisecond

func (n *Node) linger(ctx context.Context) {
	n.cluster.Leave()
	retry.Sleep(ctx, lingerTime)
}

func (n *Node) handOver(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	return n.cluster.Drain(ctx)
}
