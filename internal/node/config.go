package node

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/backup"
	"github.com/holdfast-dev/holdfast/internal/clock"
	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// Config configures a node. Package holdfast fills it from its own Config, which documents the settings.
type Config struct {
	// The settings of the components. The node adds what connects them.
	Cluster cluster.Config // Network is nil on a standalone node
	Host    host.Config
	HTTP    transport.ServerConfig
	Gateway gateway.Config
	Auth    *auth.Config
	Backup  *backup.Schedule
	Restore *RestoreConfig

	// Routes, if set, fills HTTP.Routes before the node serves.
	Routes func(*Node, *http.ServeMux)

	Public, Admin Listener
	Peers         *PeerConfig // nil on a standalone node

	AdminToken, AdminTokensFile string
	AuditLog                    io.Writer

	MemoryBytes  int64
	ProcessBytes uint64
	StopTimeout  time.Duration

	ReadyCheck     func() error
	FinishWork     func(ctx context.Context)
	Problems       func() []string
	SharedSettings map[string]string

	Version, Revision, GoVersion string

	Log            *slog.Logger
	Metrics        prometheus.Registerer
	TracerProvider trace.TracerProvider
	Extras         Extras

	resources resourceLimits
}

// Listener configures a listener. It is disabled if it has neither Addr nor Open.
type Listener struct {
	Addr      string
	Open      net.Listener // replaces Addr
	Cert, Key string       // paths; empty without TLS
}

// PeerConfig configures the connections between nodes.
type PeerConfig struct {
	Listener Listener // without TLS files

	Dial                        func(ctx context.Context, address string) (net.Conn, error)
	ClusterKey, Certificates    *link.Credentials
	AdvertiseHost, AdvertiseURL string
	KeepSockets                 bool // do not move sessions to other nodes
}

// certificate returns the key that authenticates the node to its peers, or nil.
func (c *PeerConfig) certificate() *link.Credentials {
	if c == nil {
		return nil
	}
	return cmp.Or(c.Certificates, c.ClusterKey)
}

// supplied returns the listeners that the program has opened.
func (c *Config) supplied() listeners {
	l := listeners{public: c.Public.Open, admin: c.Admin.Open}
	if c.Peers != nil {
		l.peer = c.Peers.Listener.Open
	}
	return l
}

// CloseListeners closes the listeners that the program has opened.
func (c *Config) CloseListeners() error { return c.supplied().close() }

func (c *Config) clockMonitor() *clock.Monitor {
	wall, elapsed := c.Extras.WallClock, c.Cluster.Clock
	if wall == nil {
		wall = time.Now
	}
	if elapsed == nil {
		elapsed = cluster.LeaseClock
	}
	return clock.NewMonitor(wall, elapsed)
}

func (c *Config) fatal(err error) {
	if c.Cluster.Fatal != nil {
		c.Cluster.Fatal(err)
	}
	panic(err)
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
