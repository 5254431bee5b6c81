package holdfast

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/backup"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	"github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// Config configures a node. Only Classes is required; the zero value of every other field is a safe
// default. A Config must not be modified after it is passed to [Start].
type Config struct {
	// Dir is the data directory. It is created if necessary, and locked while the node runs.
	// Default: "holdfast-data".
	Dir string
	// Name identifies the node and must be unique in the cluster. Default: the name recorded in
	// Dir, or else the host name.
	Name string
	// Classes maps the class names used in object URLs to their implementations. It must not be
	// nil; use an empty map if all classes come from [Node.SetClasses].
	Classes map[string]actor.Class

	// HTTPAddr is the address of the public listener for HTTP and WebSocket clients, such as
	// "127.0.0.1:8080". If it is empty, there is no listener and you can serve [Node.Handler]
	// yourself.
	HTTPAddr string
	// AdminAddr is the address of the admin listener, which serves health probes, metrics and the
	// admin API. If it is empty, there is no listener.
	AdminAddr string
	// AdminTLS, if set, makes the admin listener serve HTTPS.
	AdminTLS TLSFiles
	// AdminToken is a bearer token with all roles for the admin API, at least 16 bytes long. Health
	// probes and metrics need no token. Without AdminToken and AdminTokensFile, the admin API is
	// available on loopback only.
	AdminToken string
	// AdminTokensFile is the path of a list of named tokens with roles, as 'holdfast admin-token'
	// writes it. It is reloaded on change.
	AdminTokensFile string
	// ReadyCheck, if set, is an additional condition for /readyz and [Node.Ready]. It returns the reason
	// why the embedding program cannot serve clients yet, or nil. It is called concurrently, and must
	// not block.
	ReadyCheck func() error
	// FinishWork, if set, is called during [Node.Shutdown] when all clients are gone, but objects can still
	// be called. It should wait for the embedding program's background work, and must return when ctx ends.
	FinishWork func(ctx context.Context)
	// Problems, if set, returns what an operator must fix in the embedding program on this node, one
	// sentence each. The status command and the console show them to every admin role, and a metric
	// counts them. It is called concurrently, and must not block.
	Problems func() []string
	// SharedSettings holds settings of the embedding program that must be the same on all nodes, by name.
	// Nodes compare them like their own, and report a difference by its name only.
	SharedSettings map[string]string
	// AuditLog, if set, receives one JSON line per Write before and after each admin request that
	// changes the cluster or accesses data. If the first Write fails, the request is rejected.
	AuditLog io.Writer

	// Cluster configures peer discovery and authentication. If it is nil, the node is standalone.
	Cluster *ClusterConfig
	// HTTP configures host and origin checks, reverse proxies, routes and middleware.
	HTTP HTTPConfig
	// Auth selects how clients are authenticated and what they may access. If it is nil, every client
	// may call every object, and nothing may suggest that other machines reach the node: HTTPAddr must be
	// empty or a loopback address, and HTTP.Hosts and HTTP.TrustedProxies must be empty.
	Auth *AuthConfig
	// Limits sets resource limits and timeouts.
	Limits Limits
	// Backup enables scheduled and continuous backups. All nodes must have the same settings.
	Backup *BackupConfig
	// Restore makes a new cluster start with the data of a backup. It has an effect only on the node
	// that forms the cluster, and none once the cluster exists.
	Restore *RestoreConfig

	// Shards is the number of shards, a power of two up to 1,024. No more nodes than that can own objects. If
	// the cluster has fewer, it splits them while it serves, once it is healthy; it never merges them.
	// Default: the cluster's number. A new cluster gets four for each node in Cluster.BootstrapExpect,
	// rounded up and at least 16, or 32 if the node starts alone.
	Shards int
	// FeatureLevel is the highest data format version that the cluster may write. To keep a downgrade
	// possible during an upgrade, set it to the previous level on one node. Default: the newest.
	FeatureLevel int

	// Build identifies the binary in status output and metrics. Default: [ReadBuildInfo].
	Build BuildInfo
	// Log receives the node's log. Default: [slog.Default].
	Log *slog.Logger
	// Metrics, if set, is an additional registry in which the node registers its metrics.
	Metrics prometheus.Registerer
	// TracerProvider, if set, receives the node's OpenTelemetry spans; see docs/operations/tracing.md.
	// Its span processors must not block, so use a batching one. Shut it down after the node. The node
	// uses neither the global provider nor the OTEL_* environment variables.
	TracerProvider trace.TracerProvider
	// Platform replaces parts of the operating system.
	Platform Platform

	// Internal is reserved for Holdfast's own packages. Leave it as it is.
	Internal any
}

// ClusterConfig configures how a node discovers and authenticates its peers.
type ClusterConfig struct {
	// Key authenticates and encrypts peer traffic. All nodes must share it; see [NewKey].
	Key *Key
	// Certificates, if set, replaces the TLS certificates derived from Key. Key then encrypts only
	// gossip.
	Certificates *Key
	// Insecure disables peer authentication and encryption. Use it only in tests and on isolated
	// networks. Key and Certificates must be nil.
	Insecure bool

	// Join lists gossip addresses or DNS names of other nodes. The node retries these addresses
	// indefinitely. A node with a non-empty Join never bootstraps a cluster alone.
	Join []string
	// BootstrapExpect is the number of nodes that bootstrap a new cluster together. With 0, the
	// node joins the cluster given by Join; if Join is empty too, the node bootstraps alone. The
	// field is ignored once Dir belongs to a cluster.
	BootstrapExpect int

	// WaitForName applies when a new node finds that another node has its name. If it is set, the
	// new node waits until the other one is gone. Otherwise it fails to start.
	WaitForName bool

	// PeerAddr is the address of the peer listener, which carries Raft, forwarded requests and
	// relayed WebSockets. Default: "127.0.0.1:7000".
	PeerAddr string
	// GossipAddr is the UDP and TCP address for membership gossip. Default: "127.0.0.1:7946".
	GossipAddr string
	// AdvertiseHost is the host name or IP at which peers reach this node. Default: the IP of
	// PeerAddr or, if PeerAddr is a wildcard address, the machine's first private IP.
	AdvertiseHost string
	// AdvertiseURL is the URL at which backends reach this node's public listener for direct
	// routing, such as "https://node-1.example.com". Default: the scheme, IP and port of that
	// listener, with AdvertiseHost in place of a wildcard address. With TLS, the certificate must
	// name this host.
	AdvertiseURL string

	// Zone is the node's failure domain. Replicas are spread across zones.
	Zone string
	// GracePeriod is how long a node may be down before its replicas are rebuilt elsewhere.
	// Default: 10 minutes.
	GracePeriod time.Duration
	// VerifyInterval is how often the replicas of each shard are compared by a hash of their data. A
	// negative value disables the comparison. Default: 24 hours.
	VerifyInterval time.Duration
	// RebalanceRate limits the bytes per second that the node sends to rebuild or move replicas, and
	// likewise those that it receives. It must be at least 1 MiB. Default: 32 MiB.
	RebalanceRate int64
	// NoShardBalancing keeps a node that stays much busier than the others from handing shards over.
	NoShardBalancing bool
	// NoSocketBalancing keeps a node with many more WebSockets than the others from asking resumable
	// clients to reconnect.
	NoSocketBalancing bool
}

// BackupConfig configures scheduled and continuous backups; see docs/operations/backup.md.
type BackupConfig struct {
	// Location is "s3://BUCKET/PREFIX", optionally with the parameters endpoint and region, or an
	// existing directory that all nodes share. Credentials come from the AWS environment variables,
	// the AWS credentials file or the machine's IAM role.
	Location string
	// Recipients are age public keys. If there are any, backups are encrypted for each of them.
	Recipients []string
	// Interval is the time between full backups. Default: 24 hours.
	Interval time.Duration
	// Retention is how far back the cluster can be restored. Default: 7 days.
	Retention time.Duration
	// RPO is the recovery point objective: an acknowledged write is backed up within this time, as
	// long as Location is reachable. A negative value disables continuous backup. Default: 10 s.
	RPO time.Duration
}

// RestoreConfig selects a backup. By default it selects the newest data at Location.
type RestoreConfig struct {
	// Location is as in [BackupConfig].
	Location string
	// Identities is the content of an age identity file. It is needed for an encrypted backup.
	Identities string
	// Cluster is the ID of the cluster to restore, or its start. It is needed if Location has backups
	// of several clusters.
	Cluster string
	// Backup is the ID of a full backup to restore without the writes that followed it.
	Backup string
	// At is the time of the state to restore. It needs a continuous backup.
	At time.Time

	// Key encrypts the secrets of JavaScript projects in the new cluster. Default: Cluster.Key.
	Key *Key
	// OldKey is the key that the cluster had at the restored time, if that was not Key. A restore fails at
	// once if neither decrypts the secrets, and names the key that it needs.
	OldKey *Key
	// SkipSecrets lets such a restore proceed. The project is broken until its secrets are set again.
	SkipSecrets bool
}

// TLSFiles names the PEM files of a listener's certificate chain and private key. The node reloads
// them within 4 s of a change, and keeps the previous certificate while they are invalid.
type TLSFiles struct {
	Cert, Key string
}

func (f TLSFiles) validate(field string) error {
	switch {
	case f.Cert == "" && f.Key != "":
		return fieldError(field+".Cert", "is not set, but its private key is: want both or neither")
	case f.Cert != "" && f.Key == "":
		return fieldError(field+".Key", "is not set, but its certificate is: want both or neither")
	}
	return nil
}

// HTTPConfig configures how client requests are accepted and routed.
type HTTPConfig struct {
	// TLS, if set, makes the public listener serve HTTPS and secure WebSockets.
	TLS TLSFiles
	// Hosts lists the accepted Host headers, such as "example.com", "*.example.com" or "*". Names
	// that are safe from DNS rebinding, such as localhost, are always accepted.
	Hosts []string
	// Origins lists the origins that may send cross-origin requests and open WebSockets, such as
	// "https://example.com" or "*".
	Origins []string
	// TrustedProxies lists the networks of reverse proxies, such as "10.0.0.0/8". For requests from
	// these networks, the client IP is taken from the X-Forwarded-For or Forwarded header.
	TrustedProxies []string
	// TrustedHeaders lists the request headers that those proxies set or remove, such as
	// "X-Forwarded-User". Handlers and the Authenticator see them only in requests from TrustedProxies.
	// They never see a client's other X-Forwarded-*, CF-* or similar headers.
	TrustedHeaders []string
	// TrustedBackends lists the networks of clients that may ask for an object's owner with the
	// Holdfast-Direct header. Clients with an API key are also trusted, and so is loopback unless
	// authentication is enabled.
	TrustedBackends []string
	// DiscloseNodes tells every user of a client library the names of its socket's gateway and owner.
	// Otherwise only trusted backends learn them.
	DiscloseNodes bool
	// Routes, if set, adds the program's own routes to the public listener. It is called once, while the node
	// starts, and must only register handlers. They can call objects through node, find their client with
	// [actor.IdentityOf], and use [Node.IssueToken].
	//
	// Hosts, Origins, CORS and all limits apply as they do to objects. If authentication is enabled, a rule must
	// allow each request, as in {"who": "anyone", "routes": ["GET /*"]}. A handler's calls to objects carry its
	// client's identity, and are not checked by rules. Idempotency keys do not apply to handlers.
	//
	// No pattern matches a path under /objects/, /ids/ or /holdfast/, or a request that Route takes.
	Routes func(node *Node, mux *http.ServeMux)
	// Route, if set, can intercept client requests. It returns the handler for r, or nil to
	// route r to an object by its path. The handler reaches objects with [Object.Do] or
	// [Object.Start]. Intercepted requests are not checked against Origins, so the handler must
	// implement CORS itself, including preflight requests. If authentication is enabled, a rule with
	// "worker" must allow the request; see [Worker]. The handler's calls to objects are not checked by rules.
	Route func(r *http.Request) http.Handler
	// Middleware, if set, is ordinary HTTP middleware around the public listener. It sees every well-formed
	// request, with a normalized URL but with all of the client's headers, before any limit or check
	// applies. It can authenticate a request by passing it on with a context
	// from [actor.WithIdentity]. If it wraps the http.ResponseWriter, the wrapper needs an Unwrap
	// method; see [http.ResponseController]. It must not hijack connections.
	Middleware func(next http.Handler) http.Handler
}

// Limits sets resource limits and timeouts. A zero field selects the default.
type Limits struct {
	// MemoryBytes is the memory budget for connections, requests, messages and responses. When it
	// is exhausted, the node drops the requests or sockets of the client that uses the most memory.
	// Default: half of ProcessBytes, or 1 GiB if the process has no memory limit.
	MemoryBytes int64
	// ProcessBytes is the memory limit of the process. When usage reaches 90% of the limit, the
	// node drains itself and must be restarted. Default: GOMEMLIMIT, if set.
	ProcessBytes uint64
	// Objects is the maximum number of objects in memory. At the limit, idle objects are evicted.
	// If none is idle, requests for further objects get 503. Default: 100,000.
	Objects int
	// ObjectBytes is the storage quota of each object whose class sets none; see
	// [actor.Class.StorageBytes]. Default: no quota.
	ObjectBytes int64
	// BodyBytes is the maximum size of a request body. Larger requests get 413. Default: 1 GiB.
	BodyBytes int64
	// MessageBytes is the maximum size of an incoming WebSocket message. A larger one closes the
	// socket with code 1009. Default: 8 MiB.
	MessageBytes int
	// Rates limits the requests, WebSockets, messages and failed authentications of each client.
	Rates RateLimits

	// IdleTimeout is how long an idle object stays in memory. Default: 1 minute.
	IdleTimeout time.Duration
	// IdempotencyTTL is how long the response to a request with an Idempotency-Key is stored, unless
	// a client library has generated the key. Default: 24 hours.
	IdempotencyTTL time.Duration
	// StopTimeout is how long shutdown waits for requests in flight and for background work such as
	// waitUntil, in total. A negative value disables the wait. Default: 20 s.
	StopTimeout time.Duration
	// CloseSpread is the period over which shutdown closes WebSockets, so that clients do not all
	// reconnect at once. A negative value closes them together. Default: 1 s.
	CloseSpread time.Duration
}

// RateLimits limits what one client may ask of one node. The value -1 disables a limit.
//
// Zero selects the default, which applies only on a node that authenticates clients, and neither to
// API keys nor to private addresses. Those usually stand for many users: a backend, or a proxy that
// is not listed as trusted. A positive value applies to every client except trusted backends.
type RateLimits struct {
	// Identity limits each authenticated client. Defaults: 500 requests, 256 sockets, 200 messages.
	Identity ClientLimits
	// Anonymous limits each address from which clients come without an identity. Defaults: 100
	// requests, 256 sockets, 500 messages.
	Anonymous ClientLimits
	// AuthFailures limits the invalid tokens per second from one address, with a burst of five times
	// as many. Above it, only tokens that the node has already verified are accepted. Default: 10.
	AuthFailures int
	// SignIns limits the guest sign-ins per second from one address, with a burst of ten times as many. A guest
	// that renews a valid token counts against Identity instead. Default: 100.
	SignIns int
}

// ClientLimits are the limits of one client. Each rate allows a burst of twice as many.
type ClientLimits struct {
	Requests int // per second, including WebSocket handshakes; further ones get status 429
	Sockets  int // WebSockets that are open or await a resume; further handshakes get status 429
	Messages int // per second over all its WebSockets, including pings; further ones are delayed
}

// Platform replaces the operating system's listeners, dialer and clock. A nil field selects the real one.
type Platform struct {
	// These listeners replace HTTPAddr, AdminAddr and Cluster.PeerAddr. The node closes those that it uses.
	HTTPListener, AdminListener, PeerListener net.Listener
	// Dial connects to another node's peer listener.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Clock is the monotonic clock for leases. It must keep running while the machine is suspended.
	Clock func() time.Duration
	// Fatal is called when an I/O error leaves the disk contents unknown. It must end the process
	// and not return. Default: panic.
	Fatal func(error)
}

const (
	defaultDir       = "holdfast-data"
	defaultObjects   = 100_000
	defaultBodyBytes = 1 << 30
	defaultMessage   = 8 << 20
	defaultStop      = 20 * time.Second
	defaultInternal  = "127.0.0.1:7000"
	defaultGossip    = "127.0.0.1:7946"
)

// WithDefaults returns a copy of c with the defaults filled in, except for those that depend on the
// machine and the number of shards, which an existing cluster has already.
func (c Config) WithDefaults() Config {
	c.Dir = cmp.Or(c.Dir, defaultDir)
	c.FeatureLevel = cmp.Or(c.FeatureLevel, cluster.NewestFeatureLevel)
	if c.Build == (BuildInfo{}) {
		c.Build = ReadBuildInfo()
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	l := &c.Limits
	l.Objects = cmp.Or(l.Objects, defaultObjects)
	l.BodyBytes = cmp.Or(l.BodyBytes, defaultBodyBytes)
	l.MessageBytes = cmp.Or(l.MessageBytes, defaultMessage)
	l.IdleTimeout = cmp.Or(l.IdleTimeout, time.Minute)
	l.IdempotencyTTL = cmp.Or(l.IdempotencyTTL, idempotency.DefaultTTL)
	l.StopTimeout = cmp.Or(l.StopTimeout, defaultStop)
	l.CloseSpread = cmp.Or(l.CloseSpread, time.Second)
	if c.Cluster != nil {
		own := *c.Cluster
		own.PeerAddr = cmp.Or(own.PeerAddr, defaultInternal)
		own.GossipAddr = cmp.Or(own.GossipAddr, defaultGossip)
		own.GracePeriod = cmp.Or(own.GracePeriod, cluster.DefaultGracePeriod)
		own.VerifyInterval = cmp.Or(own.VerifyInterval, cluster.DefaultVerifyInterval)
		own.RebalanceRate = cmp.Or(own.RebalanceRate, cluster.DefaultRebalanceRate)
		c.Cluster = &own
	}
	if c.Backup != nil {
		own := *c.Backup
		own.Interval = cmp.Or(own.Interval, 24*time.Hour)
		own.Retention = cmp.Or(own.Retention, 7*24*time.Hour)
		own.RPO = cmp.Or(own.RPO, 10*time.Second)
		c.Backup = &own
	}
	return c
}

const (
	maxNodeNameBytes = 64 // matches the limit in package cluster
	nameCharacters   = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
)

func hostNodeName() string {
	host, err := os.Hostname()
	if err != nil {
		host = ""
	}
	name := strings.Map(func(r rune) rune {
		if strings.ContainsRune(nameCharacters, r) {
			return r
		}
		return '-'
	}, host)
	name = strings.TrimLeft(name, ".-_")
	if len(name) > maxNodeNameBytes {
		name = name[:maxNodeNameBytes]
	}
	return cmp.Or(name, "node")
}

// FieldError reports an invalid [Config] field.
type FieldError struct {
	Field string // for example "Limits.Objects"
	Err   error  // the text that follows the field name, such as "is -1: want 1 to 100000000"
}

// Error implements error.
func (e *FieldError) Error() string { return "holdfast: Config." + e.Field + " " + e.Err.Error() }

// Unwrap returns Err.
func (e *FieldError) Unwrap() error { return e.Err }

func fieldError(field, format string, args ...any) error {
	return &FieldError{Field: field, Err: fmt.Errorf(format, args...)}
}

// Validate returns a [FieldError] for each invalid field, joined by [errors.Join]. [Start] calls
// it.
func (c Config) Validate() error {
	c = c.WithDefaults()
	l := c.Limits
	errs := []error{
		checkName(c.Name),
		checkAddress("HTTPAddr", c.HTTPAddr),
		checkAddress("AdminAddr", c.AdminAddr),
		checkRange("Limits.IdleTimeout", l.IdleTimeout, 100*time.Millisecond, 24*time.Hour),
		checkRange("Limits.IdempotencyTTL", l.IdempotencyTTL, time.Minute, 7*24*time.Hour),
		checkRange("Limits.StopTimeout", max(l.StopTimeout, 0), 0, time.Hour),
		checkRange("Limits.CloseSpread", max(l.CloseSpread, 0), 0, 5*time.Minute),
		checkRange("Limits.Objects", l.Objects, 1, 100_000_000),
		checkRange("Limits.ObjectBytes", l.ObjectBytes, 0, 1<<50),
		checkRange("Limits.BodyBytes", l.BodyBytes, 1, 1<<50),
		checkRange("Limits.MessageBytes", l.MessageBytes, 1, link.MaxMessageBytes),
		checkRange("FeatureLevel", c.FeatureLevel, 1, cluster.NewestFeatureLevel),
		c.HTTP.TLS.validate("HTTP.TLS"),
		c.AdminTLS.validate("AdminTLS"),
		c.validateAuth(),
		c.Cluster.validate(),
		c.Backup.validate(),
		c.Restore.validate(),
	}
	if c.Classes == nil {
		errs = append(errs, fieldError("Classes",
			"is nil: want a map of classes by name, which may be empty if you use Node.SetClasses"))
	}
	const maxRate = 100_000_000
	for i, limit := range []ClientLimits{l.Rates.Identity, l.Rates.Anonymous} {
		field := [...]string{"Limits.Rates.Identity.", "Limits.Rates.Anonymous."}[i]
		errs = append(errs, checkRange(field+"Requests", limit.Requests, -1, maxRate),
			checkRange(field+"Sockets", limit.Sockets, -1, maxRate), checkRange(field+"Messages", limit.Messages, -1, maxRate))
	}
	errs = append(errs, checkRange("Limits.Rates.AuthFailures", l.Rates.AuthFailures, -1, maxRate),
		checkRange("Limits.Rates.SignIns", l.Rates.SignIns, -1, maxRate))
	if l.MemoryBytes != 0 {
		errs = append(errs, checkRange("Limits.MemoryBytes", l.MemoryBytes, node.MinMemoryBytes, 1<<50))
	}
	if c.HTTPAddr != "" && c.HTTPAddr == c.AdminAddr && !strings.HasSuffix(c.HTTPAddr, ":0") {
		errs = append(errs, fieldError("AdminAddr", "is %q, the address of the public listener: want a different one", c.AdminAddr))
	}
	if err := placement.ValidateShards(c.Shards); c.Shards != 0 && err != nil {
		errs = append(errs, fieldError("Shards", "is %d: %w", c.Shards, err))
	}
	if c.AdminToken != "" {
		if _, err := admin.ParseToken([]byte(c.AdminToken)); err != nil {
			errs = append(errs, fieldError("AdminToken", "cannot be used: %w", err))
		}
	}
	server := c.HTTP.serverConfig()
	if err := server.Validate(); err != nil {
		errs = append(errs, fieldError("HTTP", "cannot be used: %w", err))
	}
	return errors.Join(errs...)
}

func (c *ClusterConfig) validate() error {
	if c == nil {
		return nil
	}
	errs := []error{
		checkAddress("Cluster.PeerAddr", c.PeerAddr),
		checkAddress("Cluster.GossipAddr", c.GossipAddr),
		checkBaseURL("Cluster.AdvertiseURL", c.AdvertiseURL),
		checkRange("Cluster.BootstrapExpect", c.BootstrapExpect, 0, 255),
		checkRange("Cluster.GracePeriod", c.GracePeriod, time.Second, 30*24*time.Hour),
		checkRange("Cluster.RebalanceRate", c.RebalanceRate, 1<<20, 1<<40),
	}
	if c.VerifyInterval > 0 {
		errs = append(errs, checkRange("Cluster.VerifyInterval", c.VerifyInterval, time.Second, 365*24*time.Hour))
	}
	switch keys := c.Key != nil || c.Certificates != nil; {
	case keys && c.Insecure:
		errs = append(errs, fieldError("Cluster.Insecure", "is true, but a key is configured: want one or the other"))
	case !keys && !c.Insecure:
		errs = append(errs, fieldError("Cluster.Key",
			"is nil: peers need a key to authenticate each other; call NewKey with the same 32 random bytes on every node"))
	}
	return errors.Join(errs...)
}

func checkBaseURL(field, text string) error {
	u, err := url.Parse(text)
	if text != "" && (err != nil || u.Host == "" || text != "http://"+u.Host && text != "https://"+u.Host) {
		return fieldError(field, "is %q: want a scheme and a host without a path, such as https://node-1.example.com", text)
	}
	return nil
}

func (c *BackupConfig) validate() error {
	if c == nil {
		return nil
	}
	errs := []error{
		checkArchive("Backup.Location", archive.Config{Location: c.Location}),
		checkArchive("Backup.Recipients", archive.Config{Location: ".", Recipients: c.Recipients}),
		checkRange("Backup.Interval", c.Interval, time.Second, 366*24*time.Hour),
		checkRange("Backup.Retention", c.Retention, time.Minute, 10*366*24*time.Hour),
	}
	if c.RPO > 0 {
		errs = append(errs, checkRange("Backup.RPO", c.RPO, time.Second, time.Hour))
	}
	return errors.Join(errs...)
}

func (c *RestoreConfig) validate() error {
	if c == nil {
		return nil
	}
	return errors.Join(
		checkArchive("Restore.Location", archive.Config{Location: c.Location}),
		checkArchive("Restore.Identities", archive.Config{Location: ".", Identities: c.Identities}))
}

func checkArchive(field string, cfg archive.Config) error {
	a, err := archive.Open(cfg)
	if err != nil {
		return fieldError(field, "cannot be used: %w", err)
	}
	a.Close()
	return nil
}

func checkAddress(field, address string) error {
	if address == "" {
		return nil
	}
	_, port, err := net.SplitHostPort(address)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return fieldError(field, "is %q: want HOST:PORT, such as 127.0.0.1:8080: %w", address, err)
	}
	return nil
}

func checkRange[T int | int64 | time.Duration](field string, value, least, most T) error {
	if value < least || value > most {
		return fieldError(field, "is %v: want %v to %v", value, least, most)
	}
	return nil
}

// checkName keeps names printable and free of the characters that separate the parts
// of a replica ID.
func checkName(name string) error {
	if name == "" {
		return nil
	}
	if len(name) > maxNodeNameBytes || strings.Trim(name, nameCharacters) != "" || strings.ContainsAny(name[:1], ".-_") {
		return fieldError("Name", "is %q: want 1 to %d letters, digits, '.', '-' or '_', beginning with a letter or digit",
			name, maxNodeNameBytes)
	}
	return nil
}

// nodeConfig assigns each setting to the component that it configures.
func (c Config) nodeConfig() *node.Config {
	l, p := c.Limits, c.Platform
	n := &node.Config{
		Cluster: cluster.Config{
			Dir: c.Dir, Name: c.Name, DefaultName: hostNodeName(), Bootstrap: cluster.BootstrapConfig{Shards: c.Shards},
			FeatureLevel: c.FeatureLevel, Clock: p.Clock, Fatal: p.Fatal,
		},
		Host: host.Config{
			Classes: c.Classes, IdleTimeout: l.IdleTimeout, KeyTTL: l.IdempotencyTTL, MaxActivations: l.Objects, StorageBytes: l.ObjectBytes,
		},
		HTTP:    c.HTTP.serverConfig(),
		Gateway: gateway.Config{MessageBytes: l.MessageBytes, CloseSpread: max(l.CloseSpread, 1)}, // 0 would select the gateway's default
		Auth:    c.Auth.authConfig(),
		Backup:  (*backup.Schedule)(c.Backup),
		Public:  node.Listener{Addr: c.HTTPAddr, Open: p.HTTPListener, Cert: c.HTTP.TLS.Cert, Key: c.HTTP.TLS.Key},
		Admin:   node.Listener{Addr: c.AdminAddr, Open: p.AdminListener, Cert: c.AdminTLS.Cert, Key: c.AdminTLS.Key},

		AdminToken: c.AdminToken, AdminTokensFile: c.AdminTokensFile, AuditLog: c.AuditLog,
		MemoryBytes: l.MemoryBytes, ProcessBytes: l.ProcessBytes, StopTimeout: l.StopTimeout,
		ReadyCheck: c.ReadyCheck, FinishWork: c.FinishWork, Problems: c.Problems, SharedSettings: c.SharedSettings,
		Version: c.Build.Version, Revision: c.Build.Revision, GoVersion: c.Build.Go,
		Log: c.Log, Metrics: c.Metrics, TracerProvider: c.TracerProvider, Extras: *node.ExtrasOf(&c.Internal),
	}
	n.HTTP.BodyBytes = l.BodyBytes
	n.HTTP.Rates = transport.RateLimits{
		Identity: transport.ClientLimits(l.Rates.Identity), Anonymous: transport.ClientLimits(l.Rates.Anonymous),
		AuthFailures: l.Rates.AuthFailures, SignIns: l.Rates.SignIns,
	}
	if routes := c.HTTP.Routes; routes != nil {
		n.Routes = func(started *node.Node, mux *http.ServeMux) { routes((*Node)(started), mux) }
	}
	if k := c.Cluster; k != nil {
		n.Cluster.Network = &cluster.Network{
			Join: k.Join, BootstrapExpect: k.BootstrapExpect, WaitForName: k.WaitForName, GossipBind: k.GossipAddr,
			Zone: k.Zone, GracePeriod: k.GracePeriod, VerifyInterval: k.VerifyInterval, RebalanceRate: k.RebalanceRate,
			IgnoreLoad: k.NoShardBalancing,
		}
		n.Peers = &node.PeerConfig{
			Listener: node.Listener{Addr: k.PeerAddr, Open: p.PeerListener}, Dial: p.Dial, KeepSockets: k.NoSocketBalancing,
			ClusterKey: k.Key.credentials(), Certificates: k.Certificates.credentials(),
			AdvertiseHost: k.AdvertiseHost, AdvertiseURL: k.AdvertiseURL,
		}
	}
	if r := c.Restore; r != nil {
		n.Restore = &node.RestoreConfig{
			Archive:   archive.Config{Location: r.Location, Identities: r.Identities},
			Selection: archive.Selection{Cluster: r.Cluster, Backup: r.Backup, At: r.At},
			Key:       r.Key.credentials(), OldKey: r.OldKey.credentials(), SkipSecrets: r.SkipSecrets,
		}
	}
	return n
}

func (c HTTPConfig) serverConfig() transport.ServerConfig {
	server := transport.ServerConfig{
		TrustedProxies: c.TrustedProxies, TrustedBackends: c.TrustedBackends, Hosts: c.Hosts, Origins: c.Origins,
		TrustedHeaders: c.TrustedHeaders, Middleware: c.Middleware, DiscloseNodes: c.DiscloseNodes,
	}
	if c.Route != nil {
		server.Route = func(r *http.Request) http.Handler {
			handler := c.Route(r)
			if worker, ok := handler.(Worker); ok {
				return transport.Worker(worker)
			}
			return handler
		}
	}
	return server
}
