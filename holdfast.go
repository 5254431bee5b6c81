package holdfast

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"runtime/debug"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/node"
)

// Node is a running node, either standalone or part of a cluster. Its methods are safe for
// concurrent use. It is opaque.
type Node node.Node

func (n *Node) node() *node.Node { return (*node.Node)(n) }

// Start opens or creates the data directory, joins or bootstraps the cluster, and returns once the
// node serves clients. It waits indefinitely for missing peers. Canceling ctx aborts the start, but
// has no effect after Start has returned.
//
// Invalid settings are reported as [FieldError]. After any error no goroutine is left running and
// all listeners are closed.
func Start(ctx context.Context, config Config) (*Node, error) {
	cfg := config.WithDefaults().nodeConfig()
	if err := config.Validate(); err != nil {
		return nil, errors.Join(err, cfg.CloseListeners())
	}
	n, err := node.Start(ctx, cfg)
	if unusable, ok := errors.AsType[*node.ConfigError](err); ok {
		return nil, (*FieldError)(unusable)
	}
	if err != nil {
		return nil, err
	}
	return (*Node)(n), nil
}

// Shutdown stops the node gracefully. It hands the shards over, stops accepting requests, waits for
// requests in flight, closes WebSockets with code 1012, waits for background work, and commits pending
// writes. Each phase has a timeout. Work is aborted when that timeout expires or ctx is done. The admin
// listener closes last, and no goroutine is left running.
//
// Further calls wait for the first one and return its result.
func (n *Node) Shutdown(ctx context.Context) error { return n.node().Shutdown(ctx) }

// Close is [Node.Shutdown] without a deadline. Unless the disk hangs, it takes at most
// Limits.StopTimeout + Limits.CloseSpread + 20 s.
func (n *Node) Close() error { return n.Shutdown(context.Background()) }

// Failed returns a channel that receives an error if one of the node's listeners stops
// unexpectedly, or if the node can no longer take part in its cluster. The caller should then close
// the node.
func (n *Node) Failed() <-chan error { return n.node().Failed() }

// Name returns the node name recorded in the data directory.
func (n *Node) Name() string { return n.node().Cluster().Name() }

// ClusterID returns the ID of the node's cluster.
func (n *Node) ClusterID() string { return n.node().Cluster().ClusterID() }

// HTTPAddr returns the address of the public listener, or nil if there is none.
func (n *Node) HTTPAddr() net.Addr { return n.node().HTTPAddr() }

// AdminAddr returns the address of the admin listener, or nil if there is none.
func (n *Node) AdminAddr() net.Addr { return n.node().AdminAddr() }

// Handler returns the public listener's handler, for use in your own [http.Server]. Request limits
// and host and origin checks apply; connection limits are up to that server.
//
// Mount it at /objects/ and /ids/, or under a prefix with [http.StripPrefix]. Close the node before
// the server, because an http.Server does not track WebSockets.
func (n *Node) Handler() http.Handler { return n.node().Handler() }

// Live returns an error if one of the node's main loops hangs. It ignores problems that a restart
// cannot fix, such as a full disk, a stopped replica or a lost quorum.
func (n *Node) Live(ctx context.Context) error { return n.node().Health().Live(ctx) }

// Ready returns nil if the node should receive client traffic. That requires that its replicas have
// caught up since it started, and that it is not draining, decommissioned or stopping. If a shard
// has no owner, requests for that shard's objects get 503, but the node stays ready.
func (n *Node) Ready() error { return n.node().Health().Ready() }

// Drain hands the node's shards over to its peers. The node keeps forwarding requests, but it is
// unready and receives no shards until it restarts. If the node still owns shards after 10 s, Drain
// returns an error. [Node.Shutdown] drains automatically.
func (n *Node) Drain(ctx context.Context) error { return n.node().Admin().Drain(ctx) }

// Decommission starts moving all replicas off the named node, which then leaves the cluster
// permanently. The call does not wait for completion. It fails if fewer than three nodes would
// remain and force is not set. The admin API shows its progress.
func (n *Node) Decommission(ctx context.Context, name string, force bool) error {
	_, err := n.node().Admin().Decommission(ctx, name, force)
	return err
}

// Recommission cancels a decommission in progress.
func (n *Node) Recommission(ctx context.Context, name string) error {
	_, err := n.node().Admin().Recommission(ctx, name)
	return err
}

// SetClasses atomically replaces the classes that the node has in addition to Config.Classes. If
// any class is invalid, nothing changes. Active objects keep their old code; see [Node.Reload].
// A class whose name contains a slash, such as "shop/Cart", can be called by objects and by the
// embedding program, but not by clients.
//
// Nodes need not switch at the same time. A request that reaches an owner without the class is
// rejected and retried for a short while.
func (n *Node) SetClasses(classes map[string]actor.Class) error {
	return n.node().SetClasses(classes)
}

// Reload switches active objects of a class to the current code. It affects the objects on this
// node for which match returns true. Each object switches when its running handlers have finished. They
// have until 10 s after ctx is done. Storage, alarms and hibernatable WebSockets are preserved. Reload waits until all
// objects have switched. If the node stops first, it returns [actor.ErrClosing].
func (n *Node) Reload(ctx context.Context, class string, match func(actor.ID) bool) error {
	return n.node().Host().Reload(ctx, class, match)
}

// BuildInfo identifies a binary. Its JSON encoding is stable.
type BuildInfo struct {
	Version  string `json:"version"`  // release version, module version or "(devel)"
	Revision string `json:"revision"` // VCS revision, with "-dirty" if modified; empty if unknown
	Go       string `json:"go"`
	OS       string `json:"os"`
	Arch     string `json:"arch"`
}

// ReadBuildInfo returns the build information that the Go toolchain embedded in the running binary.
func ReadBuildInfo() BuildInfo {
	b := BuildInfo{Version: "(devel)", Go: runtime.Version(), OS: runtime.GOOS, Arch: runtime.GOARCH}
	if info, ok := debug.ReadBuildInfo(); ok {
		b.read(info)
	}
	return b
}

func (b *BuildInfo) read(info *debug.BuildInfo) {
	if info.Main.Version != "" {
		b.Version = info.Main.Version
	}
	dirty := ""
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.modified":
			if s.Value == "true" {
				dirty = "-dirty"
			}
		}
	}
	if b.Revision != "" {
		b.Revision += dirty
	}
}

// String formats b on one line.
func (b BuildInfo) String() string {
	s := b.Version
	if b.Revision != "" {
		s += " (" + b.Revision + ")"
	}
	return fmt.Sprintf("%s %s %s/%s", s, b.Go, b.OS, b.Arch)
}
