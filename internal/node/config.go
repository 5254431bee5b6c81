package node

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/backup"
	"github.com/holdfast-dev/holdfast/internal/clock"
	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// Config is a validated holdfast.Config with its defaults applied. Package holdfast documents the
// fields of the types in this file.
type Config struct {
	Dir, Name, DefaultName          string
	HTTPAddr, AdminAddr, AdminToken string
	Version, Revision, GoVersion    string
	Shards, FeatureLevel            int

	Classes        map[string]actor.Class
	AdminHandlers  map[string]admin.Operation
	ReadyCheck     func() error
	FinishWork     func(ctx context.Context)
	Problems       func() []string
	SharedSettings map[string]string
	Cluster        *ClusterConfig
	HTTP           transport.ServerConfig
	Auth           *auth.Config
	Limits         Limits
	Backup         *backup.Schedule
	Restore        *RestoreConfig
	Log            *slog.Logger
	Metrics        prometheus.Registerer
	TracerProvider trace.TracerProvider
	Platform       Platform

	HTTPTLS, AdminTLS TLSFiles
	AdminTokensFile   string
	AuditLog          io.Writer

	resources resourceLimits
}

// ClusterConfig mirrors holdfast.ClusterConfig.
type ClusterConfig struct {
	Key             *link.Credentials
	Certificates    *link.Credentials
	Insecure        bool
	Join            []string
	BootstrapExpect int
	WaitForName     bool
	PeerAddr        string
	GossipAddr      string
	AdvertiseHost   string
	AdvertiseURL    string
	Zone            string
	GracePeriod     time.Duration
	VerifyInterval  time.Duration
}

// certificate returns the key that authenticates the node to its peers, or nil.
func (c *ClusterConfig) certificate() *link.Credentials {
	if c == nil {
		return nil
	}
	return cmp.Or(c.Certificates, c.Key)
}

// Limits mirrors holdfast.Limits.
type Limits struct {
	MemoryBytes    int64
	ProcessBytes   uint64
	Objects        int
	ObjectBytes    int64
	BodyBytes      int64
	MessageBytes   int
	Rates          transport.RateLimits
	IdleTimeout    time.Duration
	IdempotencyTTL time.Duration
	StopTimeout    time.Duration
	CloseSpread    time.Duration
}

// Platform mirrors holdfast.Platform.
type Platform struct {
	HTTPListener, AdminListener, PeerListener net.Listener
	Dial                                      func(ctx context.Context, address string) (net.Conn, error)
	Gossip                                    memberlist.Transport
	FS                                        vfs.FS
	Control                                   cluster.ControlStore
	Clock                                     func() time.Duration
	Fatal                                     func(error)
	Hooks                                     TestHooks
}

// CloseListeners closes the listeners in p.
func (p *Platform) CloseListeners() error {
	return listeners{p.HTTPListener, p.AdminListener, p.PeerListener}.close()
}

func (p *Platform) clockMonitor() *clock.Monitor {
	wall, elapsed := p.Hooks.WallClock, p.Clock
	if wall == nil {
		wall = time.Now
	}
	if elapsed == nil {
		elapsed = cluster.LeaseClock
	}
	return clock.NewMonitor(wall, elapsed)
}

func (p *Platform) fatal(err error) {
	if p.Fatal != nil {
		p.Fatal(err)
	}
	panic(err)
}

// TestHooks let Holdfast's own tests inspect a node and inject bugs.
type TestHooks struct {
	// Backup, Cluster, Host and Relay modify the configuration of a component before it is created.
	Backup  func(*backup.Config)
	Cluster func(*cluster.Config)
	Host    func(*host.Config)
	Relay   func(*relay.Config)
	// WallClock replaces time.Now as the clock that the node judges, and by which it backs up.
	WallClock func() time.Time
	// Opened receives the components before the node starts serving.
	Opened func(*cluster.Node, *host.Host, *store.Store)
}

func applyHook[T any](c T, hook func(*T)) T {
	if hook != nil {
		hook(&c)
	}
	return c
}

// ConfigError reports a setting that cannot be used on this machine. holdfast.Start converts it to
// a holdfast.FieldError.
type ConfigError struct {
	Field string
	Err   error
}

func (e *ConfigError) Error() string { return e.Field + " " + e.Err.Error() }

func configError(field, format string, args ...any) error {
	return &ConfigError{Field: field, Err: fmt.Errorf(format, args...)}
}
