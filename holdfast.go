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
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/peers"
)

// Node is a running node, either standalone or part of a cluster. Its methods are safe for
// concurrent use.
type Node struct{ node *node.Node }

// Start opens or creates the data directory, joins or bootstraps the cluster, and returns once the
// node serves clients. It waits indefinitely for missing peers. Canceling ctx aborts the start, but
// has no effect after Start has returned.
//
// Invalid settings are reported as [FieldError]. After any error no goroutine is left running and
// all listeners are closed.
func Start(ctx context.Context, config Config) (*Node, error) {
	cfg := config.WithDefaults().nodeConfig()
	if err := config.Validate(); err != nil {
		return nil, errors.Join(err, cfg.Platform.CloseListeners())
	}
	n, err := node.Start(ctx, cfg)
	if unusable, ok := errors.AsType[*node.ConfigError](err); ok {
		return nil, (*FieldError)(unusable)
	}
	if err != nil {
		return nil, err
	}
	return &Node{n}, nil
}

// Shutdown stops the node gracefully. It hands the shards over, stops accepting requests, waits for
// requests in flight, closes WebSockets with code 1012, waits for background work, and commits pending
// writes. Each phase has a timeout. Work is aborted when that timeout expires or ctx is done. The admin
// listener closes last, and no goroutine is left running.
//
// Further calls wait for the first one and return its result.
func (n *Node) Shutdown(ctx context.Context) error { return n.node.Shutdown(ctx) }

// Close is [Node.Shutdown] without a deadline. Unless the disk hangs, it takes at most
// Limits.StopTimeout + Limits.CloseSpread + 20 s.
func (n *Node) Close() error { return n.Shutdown(context.Background()) }

// Failed returns a channel that receives an error if one of the node's listeners stops
// unexpectedly, or if the node can no longer take part in its cluster. The caller should then close
// the node.
func (n *Node) Failed() <-chan error { return n.node.Failed() }

// Name returns the node name recorded in the data directory.
func (n *Node) Name() string { return n.node.Cluster().Name() }

// ClusterID returns the ID of the node's cluster.
func (n *Node) ClusterID() string { return n.node.Cluster().ClusterID() }

// HTTPAddr returns the address of the public listener, or nil if there is none.
func (n *Node) HTTPAddr() net.Addr { return n.node.HTTPAddr() }

// AdminAddr returns the address of the admin listener, or nil if there is none.
func (n *Node) AdminAddr() net.Addr { return n.node.AdminAddr() }

// Handler returns the public listener's handler, for use in your own [http.Server]. Request limits
// and host and origin checks apply; connection limits are up to that server.
//
// Mount it at /objects/ and /ids/, or under a prefix with [http.StripPrefix]. Close the node before
// the server, because an http.Server does not track WebSockets.
func (n *Node) Handler() http.Handler { return n.node.Handler() }

// Live returns an error if one of the node's main loops hangs. It ignores problems that a restart
// cannot fix, such as a full disk, a stopped replica or a lost quorum.
func (n *Node) Live(ctx context.Context) error { return n.node.Health().Live(ctx) }

// Ready returns nil if the node should receive client traffic. That requires that its replicas have
// caught up since it started, and that it is not draining, decommissioned or stopping. If a shard
// has no owner, requests for that shard's objects get 503, but the node stays ready.
func (n *Node) Ready(context.Context) error { return n.node.Health().Ready() }

// ClockTrusted reports whether the node's wall clock agrees with those of its peers and has not just
// jumped. While it does not, code should not delete anything by the time.
func (n *Node) ClockTrusted() bool { return n.node.Clock().Trusted() }

// Status describes this node and its replicas.
func (n *Node) Status(ctx context.Context) admin.NodeStatus { return n.node.Admin().Status(ctx) }

// Overview describes the cluster as seen from this node. It waits up to a second for peers.
func (n *Node) Overview(ctx context.Context) cluster.Overview { return n.node.Cluster().Overview(ctx) }

// Drain hands the node's shards over to its peers. The node keeps forwarding requests, but it is
// unready and receives no shards until it restarts. If the node still owns shards after 10 s, Drain
// returns an [*admin.Error]. [Node.Shutdown] drains automatically.
func (n *Node) Drain(ctx context.Context) error { return n.node.Admin().Drain(ctx) }

// Decommission starts moving all replicas off the named node, which then leaves the cluster
// permanently. The call does not wait for completion. It fails if fewer than three nodes would
// remain and force is not set. Errors have type [*admin.Error].
func (n *Node) Decommission(ctx context.Context, name string, force bool) (admin.DecommissionStatus, error) {
	return n.node.Admin().Decommission(ctx, name, force)
}

// Recommission cancels a decommission in progress. Errors have type [*admin.Error].
func (n *Node) Recommission(ctx context.Context, name string) (admin.DecommissionStatus, error) {
	return n.node.Admin().Recommission(ctx, name)
}

// Quarantine lists the quarantined objects in the shards that this node owns.
func (n *Node) Quarantine() (admin.QuarantineList, error) { return n.node.Admin().Quarantine() }

// Classes lists the classes that are registered on any node or have stored objects, with their
// object counts. It queries every running node and scans every object's record.
func (n *Node) Classes(ctx context.Context) (peers.ClassList, error) {
	return n.node.Admin().Classes.List(ctx)
}

// SetClasses atomically replaces the classes that the node has in addition to Config.Classes. If
// any class is invalid, nothing changes. Active objects keep their old code; see [Node.Reload].
// A class whose name contains a slash, such as "shop/Cart", can be called by objects and by the
// embedding program, but not by clients.
//
// Nodes need not switch at the same time. A request that reaches an owner without the class is
// rejected and retried for a short while.
func (n *Node) SetClasses(classes map[string]actor.Class) error {
	return n.node.SetClasses(classes)
}

// Reload switches active objects of a class to the current code. It affects the objects on this
// node for which match returns true. Each object switches when its running handlers have finished. They
// have until 10 s after ctx is done. Storage, alarms and hibernatable WebSockets are preserved. Reload waits until all
// objects have switched. If the node stops first, it returns [actor.ErrClosing].
func (n *Node) Reload(ctx context.Context, class string, match func(actor.ID) bool) error {
	return n.node.Host().Reload(ctx, class, match)
}

// HeapLimit returns the bytes available to interpreter heaps: half of Limits.MemoryBytes.
func (n *Node) HeapLimit() int64 { return n.node.Budget().Limit() / 2 }

// AddHeapBytes records that an interpreter allocated delta bytes outside the Go heap. A negative
// delta records freed memory. The total counts against Limits.MemoryBytes and Limits.ProcessBytes.
func (n *Node) AddHeapBytes(delta int64) { n.node.Budget().Add(membudget.Heaps, delta) }

// ReportUsage tells the node that an interpreter needs used of a limit's capacity. Above 80 %, the node
// counts that in holdfast_near_limit_total and logs it.
func (n *Node) ReportUsage(limit events.Limit, used, capacity int64) {
	n.node.Host().ReportUsage(limit, used, capacity)
}

// Metadata is a small value, defined by the embedding program, that is replicated to every node.
type Metadata struct {
	// Revision increases with every write to any entry.
	Revision uint64
	// Body is the value. It is shared and must not be modified.
	Body []byte
}

// Errors returned by [Node.PutMetadata]. In both cases nothing was written.
var (
	ErrMetadataConflict = cluster.ErrMetadataConflict // the entry has a different revision
	ErrMetadataRejected = cluster.ErrMetadataRejected // the write is invalid, and retrying cannot help
)

// Metadata returns this node's copy of the cluster metadata, keyed by entry name, and a channel
// that is closed at the next change. The copy may briefly lag behind writes.
func (n *Node) Metadata() (entries map[string]Metadata, changed <-chan struct{}) {
	stored, changed := n.node.Cluster().Metadata()
	entries = make(map[string]Metadata, len(stored))
	for name, entry := range stored {
		entries[name] = Metadata(entry)
	}
	return entries, changed
}

// PutMetadata replaces an entry if it has the given revision. Revision 0 creates the entry, and an
// empty body deletes it. A cluster holds at most 64 entries of up to 256 KiB each.
//
// After an error other than [ErrMetadataConflict] or [ErrMetadataRejected] the outcome is unknown;
// repeat the same call to find out.
func (n *Node) PutMetadata(ctx context.Context, name string, revision uint64, body []byte) error {
	return n.node.Cluster().WriteMetadata(ctx, name, revision, body)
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
