package cmd

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
)

type serveConfig struct {
	node    holdfast.Config
	cluster holdfast.ClusterConfig // becomes node.Cluster unless the node is standalone
	backup  holdfast.BackupConfig  // becomes node.Backup if it has a location

	auth authFlags

	restoreFrom string
	restore     pointFlags
	restoreKeys secretsFlags

	adminTokenFile string
	auditLog       string
	logLevel       string // debug, info, warn or error
	logFormat      string // text or json

	// Peer credentials. The node runs standalone unless these or --insecure-peers are set.
	clusterKeyFile string
	peerCert       string
	peerKey        string
	peerCA         string
	peerHost       string // host name in every node's certificate
}

func defaultConfig() *serveConfig {
	node := holdfast.Config{
		HTTPAddr: "127.0.0.1:8080", AdminAddr: command.DefaultAdminAddr, Cluster: &holdfast.ClusterConfig{}, Backup: &holdfast.BackupConfig{},
	}.WithDefaults()
	c := &serveConfig{
		node: node, cluster: *node.Cluster, backup: *node.Backup, restore: pointFlags{prefix: "restore-"}, logLevel: "info", logFormat: "text",
		restoreKeys: secretsFlags{prefix: "restore-"},
	}
	c.node.Dir, c.node.Cluster, c.node.Backup = "./"+node.Dir, nil, nil
	return c
}

func (c *serveConfig) clustered() bool {
	return c.clusterKeyFile != "" || c.peerCert != "" || c.cluster.Insecure
}

// nodeConfig validates the flags and reports all invalid ones in a single error. If they are valid,
// it loads the secret files and returns the node's configuration.
func (c *serveConfig) nodeConfig() (holdfast.Config, error) {
	node := c.node
	errs := []error{c.validate()}
	// These flags use 0 for "no wait", which holdfast.Limits expresses as a negative value.
	for _, d := range []*time.Duration{&node.Limits.StopTimeout, &node.Limits.CloseSpread} {
		if *d < 0 {
			errs = append(errs, fmt.Errorf("--stop-timeout and --close-spread must not be negative, got %v", *d))
		}
		if *d == 0 {
			*d = -1
		}
	}
	if c.clustered() {
		cluster := c.cluster
		cluster.Insecure = true // lets Validate pass before the keys are loaded; readSecrets resets it
		node.Cluster = &cluster
	}
	if backup := c.backup; backup.Location != "" {
		if backup.RPO == 0 {
			backup.RPO = -1
		}
		node.Backup = &backup
	}
	if c.restoreFrom != "" {
		var err error
		if node.Restore, err = c.restore.config(c.restoreFrom); err == nil {
			err = c.restoreKeys.apply(node.Restore)
		}
		errs = append(errs, err)
	}
	var authErr error
	node.Auth, authErr = c.auth.nodeConfig()
	errs = append(errs, authErr, withFlagNames(explainMissingAuth(node.Validate(), node.Exposure())))
	if err := errors.Join(errs...); err != nil {
		return node, command.Usage(err)
	}
	err := c.readSecrets(&node)
	return node, err
}

func (c *serveConfig) readSecrets(node *holdfast.Config) error {
	token, err := command.LoadAdminToken(c.adminTokenFile)
	node.AdminToken = token
	if node.Cluster == nil {
		return err
	}
	node.Cluster.Insecure = c.cluster.Insecure
	return errors.Join(err, c.loadKeys(node.Cluster))
}

func (c *serveConfig) validate() error {
	l := c.node.Limits
	errs := []error{ // reject explicit zeros, which holdfast.Config would silently replace with defaults
		notZero("http", c.node.HTTPAddr), notZero("admin", c.node.AdminAddr), notZero("data", c.node.Dir),
		notZero("feature-level", c.node.FeatureLevel), notZero("max-objects", l.Objects),
		notZero("max-body-bytes", l.BodyBytes), notZero("max-message-bytes", l.MessageBytes),
		notZero("idle-timeout", l.IdleTimeout), notZero("idempotency-ttl", l.IdempotencyTTL),
		notZero("peer-addr", c.cluster.PeerAddr), notZero("gossip", c.cluster.GossipAddr), notZero("grace-period", c.cluster.GracePeriod),
		notZero("backup-interval", c.backup.Interval), notZero("backup-retention", c.backup.Retention),
		notZero("verify-interval", c.cluster.VerifyInterval), notZero("rebalance-rate", c.cluster.RebalanceRate),
	}
	if c.backup.RPO < 0 {
		errs = append(errs, fmt.Errorf("--backup-rpo is %v: want 1s to 1h, or 0 to disable continuous backup", c.backup.RPO))
	}
	if c.backup.Location == "" && len(c.backup.Recipients) > 0 {
		errs = append(errs, errors.New("--backup-recipient requires --backup-to"))
	}
	if c.restoreFrom == "" && (c.restore != pointFlags{prefix: c.restore.prefix} || c.restoreKeys != secretsFlags{prefix: c.restore.prefix}) {
		errs = append(errs, errors.New("--restore-at and the other flags of a restore require --restore-from"))
	}
	if _, err := parseLevel(c.logLevel); err != nil {
		errs = append(errs, err)
	}
	if c.logFormat != "text" && c.logFormat != "json" {
		errs = append(errs, fmt.Errorf("--log-format is %q: want text or json", c.logFormat))
	}
	if !c.clustered() && (len(c.cluster.Join) > 0 || c.cluster.BootstrapExpect > 1) {
		errs = append(errs, errors.New("--join and --bootstrap-expect require peer authentication: set "+
			"--cluster-key-file (create one with: head -c 32 /dev/urandom | base64 > cluster.key) or --peer-cert, or, on an "+
			"isolated network, --insecure-peers"))
	}
	given := func(s string) bool { return s != "" }
	if parts := []string{c.peerCert, c.peerKey, c.peerCA, c.peerHost}; slices.ContainsFunc(parts,
		given) && slices.Contains(parts, "") {
		errs = append(errs, errors.New("--peer-cert, --peer-key, --peer-ca and --peer-host must be set together"))
	}
	if c.cluster.Insecure && (c.clusterKeyFile != "" || c.peerCert != "") {
		errs = append(errs, errors.New("--insecure-peers cannot be combined with --cluster-key-file or --peer-cert"))
	}
	return errors.Join(errs...)
}

// loadKeys loads the peer credentials. They are reloaded when their files change.
func (c *serveConfig) loadKeys(cluster *holdfast.ClusterConfig) (err error) {
	if c.clusterKeyFile != "" {
		if cluster.Key, err = holdfast.LoadKey(c.clusterKeyFile); err != nil {
			return fmt.Errorf("--cluster-key-file: %w; create one key for all nodes with: head -c 32 /dev/urandom | base64 > cluster.key", err)
		}
	}
	if c.peerCert != "" {
		files := holdfast.TLSFiles{Cert: c.peerCert, Key: c.peerKey}
		if cluster.Certificates, err = holdfast.LoadCertificates(files, c.peerCA, c.peerHost); err != nil {
			return fmt.Errorf("--peer-cert, --peer-key, --peer-ca, --peer-host: %w", err)
		}
	}
	return nil
}

// withFlagNames rewrites each holdfast.FieldError in err to name the flag instead of the field.
func withFlagNames(err error) error {
	if several, ok := err.(interface{ Unwrap() []error }); ok {
		if parts := several.Unwrap(); errors.Join(parts...).Error() == err.Error() { // split err only if it adds no text of its own
			errs := make([]error, len(parts))
			for i, part := range parts {
				errs[i] = withFlagNames(part)
			}
			return errors.Join(errs...)
		}
	}
	if invalid, ok := errors.AsType[*holdfast.FieldError](err); ok {
		if flag, ok := flagsByField()[invalid.Field]; ok {
			return fmt.Errorf("--%s %w", flag, invalid.Err)
		}
	}
	return err
}

func notZero[T comparable](flag string, value T) error {
	var zero T
	if value == zero {
		return fmt.Errorf("--%s is %#v: omit the flag to use the default", flag, value)
	}
	return nil
}

func parseLevel(text string) (slog.Level, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(text)); err != nil {
		return 0, fmt.Errorf("--log-level is %q: want debug, info, warn or error", text)
	}
	return level, nil
}

func addFlags(flags *pflag.FlagSet, cfg *serveConfig) {
	flags.SortFlags = false
	flags.StringVar(&cfg.node.HTTPAddr, "http", cfg.node.HTTPAddr, "address of the public listener for HTTP and WebSocket clients")
	flags.StringVar(&cfg.node.AdminAddr, "admin", cfg.node.AdminAddr,
		"address of the admin listener for health probes, metrics and admin commands")
	addAccessFlags(flags, cfg)
	flags.StringVar(&cfg.node.Name, "name", cfg.node.Name, "unique node name (default: the name in the data directory, or the host name)")
	flags.StringVar(&cfg.node.Dir, "data", cfg.node.Dir,
		"data directory, created if necessary")
	flags.IntVar(&cfg.node.Shards, "shards", cfg.node.Shards,
		"number of shards, a power of two; a cluster that has fewer splits them while it serves "+
			"(default: 4 per node of --bootstrap-expect and at least 16, or 32 for a node that starts alone)")
	flags.IntVar(&cfg.node.FeatureLevel, "feature-level", cfg.node.FeatureLevel,
		"highest data format version; pin one node to the previous version to allow a downgrade")

	flags.DurationVar(&cfg.node.Limits.IdleTimeout, "idle-timeout", cfg.node.Limits.IdleTimeout,
		"how long an idle object stays in memory")
	flags.DurationVar(&cfg.node.Limits.IdempotencyTTL, "idempotency-ttl", cfg.node.Limits.IdempotencyTTL,
		"how long responses to requests with an Idempotency-Key are stored for exactly-once retries")
	flags.IntVar(&cfg.node.Limits.Objects, "max-objects", cfg.node.Limits.Objects,
		"maximum objects in memory; at the limit, idle objects are evicted, then requests get 503")
	flags.Int64Var(&cfg.node.Limits.MemoryBytes, "max-memory-bytes", cfg.node.Limits.MemoryBytes,
		"memory budget for connections, requests and messages; backpressure starts at 80%, and at the limit the largest "+
			"consumer is dropped (default: half of GOMEMLIMIT or the container limit, or else 1 GiB)")
	flags.Int64Var(&cfg.node.Limits.ObjectBytes, "max-object-bytes", cfg.node.Limits.ObjectBytes,
		"storage quota of one object, for keys and SQL together; at the quota, writes that need more space fail (default: no quota)")
	flags.Int64Var(&cfg.node.Limits.BodyBytes, "max-body-bytes", cfg.node.Limits.BodyBytes, "maximum request body size; larger ones get 413")
	flags.IntVar(&cfg.node.Limits.MessageBytes, "max-message-bytes", cfg.node.Limits.MessageBytes,
		"maximum incoming WebSocket message size; a larger one closes the socket with code 1009")
	addRateFlags(flags, &cfg.node.Limits.Rates)
	flags.StringSliceVar(&cfg.node.HTTP.Hosts, "public-host", cfg.node.HTTP.Hosts,
		"accepted Host headers, such as example.com, *.example.com or *; local names "+
			"such as localhost are always accepted")
	flags.StringSliceVar(&cfg.node.HTTP.Origins, "origin", cfg.node.HTTP.Origins,
		"origins allowed to send cross-origin (CORS) requests and open WebSockets, such as https://example.com or *")
	flags.StringSliceVar(&cfg.node.HTTP.TrustedProxies, "trusted-proxies", cfg.node.HTTP.TrustedProxies,
		"reverse proxy networks, such as 10.0.0.0/8, whose X-Forwarded-For or Forwarded header determines the client IP")
	flags.StringSliceVar(&cfg.node.HTTP.TrustedHeaders, "trusted-headers", cfg.node.HTTP.TrustedHeaders,
		"headers that the trusted proxies set or remove, such as X-Forwarded-User; handlers see them only from those proxies, "+
			"and see no other X-Forwarded-* or CF-* header")
	flags.StringSliceVar(&cfg.node.HTTP.TrustedBackends, "trusted-backends", cfg.node.HTTP.TrustedBackends,
		"client networks that may learn the URL of an object's owner for direct routing; "+
			"clients with an API key always may, and so may loopback without authentication")
	flags.DurationVar(&cfg.node.Limits.StopTimeout, "stop-timeout", cfg.node.Limits.StopTimeout,
		"how long a graceful shutdown waits for requests in flight")
	flags.DurationVar(&cfg.node.Limits.CloseSpread, "close-spread", cfg.node.Limits.CloseSpread,
		"period over which a graceful shutdown closes WebSockets, so that clients do not all reconnect at once")

	cfg.auth.add(flags)

	flags.StringVar(&cfg.backup.Location, "backup-to", cfg.backup.Location,
		"location of scheduled and continuous backups: s3://BUCKET/PREFIX, or an existing directory that all nodes share")
	flags.StringSliceVar(&cfg.backup.Recipients, "backup-recipient", cfg.backup.Recipients,
		"age public keys for which backups are encrypted; create one with 'backup keygen'")
	flags.DurationVar(&cfg.backup.Interval, "backup-interval", cfg.backup.Interval, "time between scheduled full backups")
	flags.DurationVar(&cfg.backup.Retention, "backup-retention", cfg.backup.Retention, "how far back scheduled backups can be restored")
	flags.DurationVar(&cfg.backup.RPO, "backup-rpo", cfg.backup.RPO,
		"recovery point objective: how soon an acknowledged write is backed up; 0 disables continuous backup")
	flags.StringVar(&cfg.restoreFrom, "restore-from", cfg.restoreFrom,
		"location of a backup with which a new cluster starts; ignored once the cluster exists")
	cfg.restore.add(flags)
	cfg.restoreKeys.add(flags)

	flags.StringVar(&cfg.logLevel, "log-level", cfg.logLevel, "debug, info, warn or error")
	flags.StringVar(&cfg.logFormat, "log-format", cfg.logFormat, "text or json")

	flags.StringSliceVar(&cfg.cluster.Join, "join", cfg.cluster.Join,
		"gossip addresses or DNS names of other nodes, retried indefinitely; prevents the node from bootstrapping alone")
	flags.IntVar(&cfg.cluster.BootstrapExpect, "bootstrap-expect", cfg.cluster.BootstrapExpect,
		"number of nodes that bootstrap a new cluster; ignored once the node belongs to a cluster")
	flags.BoolVar(&cfg.cluster.WaitForName, "wait-for-name", cfg.cluster.WaitForName,
		"if a live node has the same name, wait until it is gone instead of exiting; for replacing a node")
	flags.StringVar(&cfg.cluster.PeerAddr, "peer-addr", cfg.cluster.PeerAddr,
		"address of the peer listener for Raft, forwarded requests and relayed WebSockets")
	flags.StringVar(&cfg.cluster.GossipAddr, "gossip", cfg.cluster.GossipAddr, "UDP and TCP address for membership gossip")
	flags.StringVar(&cfg.cluster.AdvertiseHost, "advertise", cfg.cluster.AdvertiseHost,
		"host or IP at which peers reach --peer-addr and --gossip (default: the listening IP, or the first private IP)")
	flags.StringVar(&cfg.cluster.AdvertiseURL, "advertise-url", cfg.cluster.AdvertiseURL,
		"URL at which backends reach --http for direct routing (default: its scheme and port, with the listening IP or --advertise)")
	flags.StringVar(&cfg.cluster.Zone, "zone", cfg.cluster.Zone, "failure domain of this node; replicas are spread across zones")
	flags.DurationVar(&cfg.cluster.VerifyInterval, "verify-interval", cfg.cluster.VerifyInterval,
		"how often the replicas of each shard are compared by a hash of their data; a negative value disables the comparison")
	flags.DurationVar(&cfg.cluster.GracePeriod, "grace-period", cfg.cluster.GracePeriod,
		"how long a node may be down before its replicas are rebalanced to other nodes")
	flags.Int64Var(&cfg.cluster.RebalanceRate, "rebalance-rate", cfg.cluster.RebalanceRate,
		"bytes per second that this node may send, and may receive, to rebuild or move replicas")
	flags.BoolVar(&cfg.cluster.NoShardBalancing, "no-shard-balancing", cfg.cluster.NoShardBalancing,
		"do not hand shards over when a node stays much busier than the others")
	flags.BoolVar(&cfg.cluster.NoSocketBalancing, "no-socket-balancing", cfg.cluster.NoSocketBalancing,
		"do not ask resumable clients to reconnect when this node has many more WebSockets than the others")

	flags.StringVar(&cfg.clusterKeyFile, "cluster-key-file", cfg.clusterKeyFile,
		"file containing the shared secret (at least 32 bytes) that authenticates and encrypts peer traffic; "+
			"reloaded on change; for key rotation, a second line may hold another accepted key")
	flags.StringVar(&cfg.peerCert, "peer-cert", cfg.peerCert,
		"TLS certificate (PEM) for peer traffic, instead of one derived from the cluster key; reloaded on change; "+
			"gossip encryption still requires the cluster key")
	flags.StringVar(&cfg.peerKey, "peer-key", cfg.peerKey, "private key (PEM) of --peer-cert")
	flags.StringVar(&cfg.peerCA, "peer-ca", cfg.peerCA, "CA certificates (PEM) for verifying peers")
	flags.StringVar(&cfg.peerHost, "peer-host", cfg.peerHost, "host name in every node's certificate")
	flags.BoolVar(&cfg.cluster.Insecure, "insecure-peers", cfg.cluster.Insecure,
		"disable authentication and encryption between nodes")
}

// addAccessFlags adds the flags for TLS and for access to the admin API.
func addAccessFlags(flags *pflag.FlagSet, cfg *serveConfig) {
	flags.StringVar(&cfg.node.HTTP.TLS.Cert, "http-cert", "", "TLS certificate chain (PEM) for the public listener; reloaded on change")
	flags.StringVar(&cfg.node.HTTP.TLS.Key, "http-key", "", "private key (PEM) of --http-cert")
	flags.StringVar(&cfg.node.AdminTLS.Cert, "admin-cert", "", "TLS certificate chain (PEM) for the admin listener; reloaded on change")
	flags.StringVar(&cfg.node.AdminTLS.Key, "admin-key", "", "private key (PEM) of --admin-cert")
	flags.StringVar(&cfg.adminTokenFile, "admin-token-file", "",
		"file containing a bearer token with all roles (at least 16 bytes); without any token, the admin API is available on loopback only")
	flags.StringVar(&cfg.node.AdminTokensFile, "admin-tokens-file", "",
		"file listing named admin tokens and their roles, as written by 'admin-token'; reloaded on change")
	flags.StringVar(&cfg.auditLog, "audit-log", "",
		"file to which admin actions and data access are appended as JSON lines, or - for standard output")
}

func addRateFlags(flags *pflag.FlagSet, rates *holdfast.RateLimits) {
	const users, public = ", except for API keys)", " for public addresses, unless --auth is none)"
	add := func(value *int, name, usage, byDefault string) {
		flags.IntVar(value, name, 0, usage+", or -1 for no limit (default: "+byDefault)
	}
	add(&rates.Identity.Requests, "max-request-rate", "requests per second of one identity", "500"+users)
	add(&rates.Identity.Sockets, "max-sockets", "open WebSockets of one identity", "256"+users)
	add(&rates.Identity.Messages, "max-message-rate", "WebSocket messages per second of one identity", "200"+users)
	add(&rates.Anonymous.Requests, "max-anonymous-request-rate", "anonymous requests per second from one address", "100"+public)
	add(&rates.Anonymous.Sockets, "max-anonymous-sockets", "open anonymous WebSockets from one address", "256"+public)
	add(&rates.Anonymous.Messages, "max-anonymous-message-rate", "anonymous WebSocket messages per second from one address", "500"+public)
	add(&rates.AuthFailures, "max-auth-failure-rate", "invalid tokens per second from one address", "10"+public)
	add(&rates.SignIns, "max-sign-in-rate", "guest sign-ins per second from one address, not counting renewals", "100 for public addresses)")
}

// setFromEnvironment sets each flag from its environment variable, unless the flag was given on the
// command line. The error lists all invalid values.
func setFromEnvironment(flags *pflag.FlagSet, lookupEnv func(string) (string, bool)) error {
	var errs []error
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed || f.Name == "help" {
			return
		}
		name := command.EnvironmentName(f.Name)
		value, ok := lookupEnv(name)
		if !ok {
			return
		}
		if err := flags.Set(f.Name, value); err != nil {
			errs = append(errs, fmt.Errorf("environment variable %s: %w", name, err))
		}
	})
	return errors.Join(errs...)
}

// flagsByField maps each value of holdfast.FieldError.Field to the flag that sets the field.
func flagsByField() map[string]string {
	return map[string]string{
		"HTTPAddr":                "http",
		"AdminAddr":               "admin",
		"HTTP.TLS.Cert":           "http-cert",
		"HTTP.TLS.Key":            "http-key",
		"AdminTLS.Cert":           "admin-cert",
		"AdminTLS.Key":            "admin-key",
		"AdminTokensFile":         "admin-tokens-file",
		"Name":                    "name",
		"Auth":                    "auth",
		"Auth.RulesFile":          "auth-rules",
		"Auth.TokenLifetime":      "auth-token-lifetime",
		"Auth.KeysFile":           "auth-keys-file",
		"Auth.Cookie":             "auth-cookie",
		"Auth.JWT.Issuer":         "auth-issuer",
		"Auth.JWT.Audience":       "auth-audience",
		"Auth.JWT.JWKS":           "auth-jwks",
		"Auth.JWT.SecretFile":     "auth-secret-file",
		"Auth.JWT.MaxLifetime":    "auth-max-token-lifetime",
		"Shards":                  "shards",
		"FeatureLevel":            "feature-level",
		"Limits.IdleTimeout":      "idle-timeout",
		"Limits.IdempotencyTTL":   "idempotency-ttl",
		"Limits.Objects":          "max-objects",
		"Limits.MemoryBytes":      "max-memory-bytes",
		"Limits.ObjectBytes":      "max-object-bytes",
		"Limits.BodyBytes":        "max-body-bytes",
		"Limits.MessageBytes":     "max-message-bytes",
		"Limits.StopTimeout":      "stop-timeout",
		"Limits.CloseSpread":      "close-spread",
		"Cluster.BootstrapExpect": "bootstrap-expect",
		"Cluster.PeerAddr":        "peer-addr",
		"Cluster.GossipAddr":      "gossip",
		"Cluster.AdvertiseHost":   "advertise",
		"Cluster.AdvertiseURL":    "advertise-url",
		"Cluster.GracePeriod":     "grace-period",
		"Backup.Location":         "backup-to",
		"Backup.Recipients":       "backup-recipient",
		"Backup.Interval":         "backup-interval",
		"Backup.Retention":        "backup-retention",
		"Backup.RPO":              "backup-rpo",
		"Restore.Location":        "restore-from",
		"Restore.Identities":      "restore-identity-file",
		"Cluster.RebalanceRate":   "rebalance-rate",
		"Cluster.VerifyInterval":  "verify-interval",
		"Cluster.Insecure":        "insecure-peers",

		"Limits.Rates.Identity.Requests":  "max-request-rate",
		"Limits.Rates.Identity.Sockets":   "max-sockets",
		"Limits.Rates.Identity.Messages":  "max-message-rate",
		"Limits.Rates.Anonymous.Requests": "max-anonymous-request-rate",
		"Limits.Rates.Anonymous.Sockets":  "max-anonymous-sockets",
		"Limits.Rates.Anonymous.Messages": "max-anonymous-message-rate",
		"Limits.Rates.AuthFailures":       "max-auth-failure-rate",
		"Limits.Rates.SignIns":            "max-sign-in-rate",
	}
}
