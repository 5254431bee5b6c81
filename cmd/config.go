package cmd

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// config is what flags and environment say: a node's configuration, and what a file or
// the process has of it.
type config struct {
	node    holdfast.Config
	cluster holdfast.ClusterConfig // of node, if it has others

	adminTokenFile string
	logLevel       string // debug, info, warn or error
	logFormat      string // text or json

	// What nodes prove to each other with. With none of them the node is alone and
	// listens to no other.
	clusterKeyFile string
	internalCert   string
	internalKey    string
	internalCA     string
	internalHost   string // name in every node's certificate
}

func defaultConfig() *config {
	node := holdfast.Config{HTTPAddr: "127.0.0.1:8080", AdminAddr: defaultAddress, Cluster: &holdfast.ClusterConfig{}}.WithDefaults()
	c := &config{node: node, cluster: *node.Cluster, logLevel: "info", logFormat: "text"}
	c.node.Dir, c.node.Cluster = "./"+node.Dir, nil
	return c
}

// clustered reports whether the node has others, or may get some.
func (c *config) clustered() bool {
	return c.clusterKeyFile != "" || c.internalCert != "" || c.cluster.Insecure
}

// complete reads the files that the flags name, and returns the node's configuration.
// Every mistake on the command line is reported at once, each with the flag that it is in;
// only if there is none the files count.
func (c *config) complete() (holdfast.Config, error) {
	node := c.node
	errs := []error{c.validate()}
	// In flags 0 is no time at all; for the node it is the default.
	for _, d := range []*time.Duration{&node.Limits.StopTimeout, &node.Limits.CloseSpread} {
		if *d < 0 {
			errs = append(errs, fmt.Errorf("a time is %v: want 0 or more", *d))
		}
		if *d == 0 {
			*d = -1
		}
	}
	if c.clustered() {
		cluster := c.cluster
		cluster.Insecure = true // until readSecrets
		node.Cluster = &cluster
	}
	if err := errors.Join(append(errs, inFlags(node.Validate()))...); err != nil {
		return node, command.Usage(err)
	}
	err := c.readSecrets(&node)
	return node, err
}

// readSecrets reads by what nodes trust each other, and whom they take for operators.
func (c *config) readSecrets(node *holdfast.Config) error {
	token, err := loadAdminToken(c.adminTokenFile)
	node.AdminToken = token
	if node.Cluster == nil {
		return err
	}
	node.Cluster.Insecure = c.cluster.Insecure
	return errors.Join(err, c.loadKeys(node.Cluster))
}

func (c *config) validate() error {
	l := c.node.Limits
	errs := []error{ // for the node they would mean its defaults
		notZero("http", c.node.HTTPAddr), notZero("admin", c.node.AdminAddr), notZero("data", c.node.Dir),
		notZero("shards", c.node.Shards), notZero("feature-level", c.node.FeatureLevel), notZero("max-objects", l.Objects),
		notZero("max-body-bytes", l.BodyBytes), notZero("max-message-bytes", l.MessageBytes),
		notZero("idle-timeout", l.IdleTimeout), notZero("idempotency-ttl", l.IdempotencyTTL),
		notZero("internal", c.cluster.PeerAddr), notZero("gossip", c.cluster.GossipAddr), notZero("grace-period", c.cluster.GracePeriod),
	}
	if _, err := parseLevel(c.logLevel); err != nil {
		errs = append(errs, err)
	}
	if c.logFormat != "text" && c.logFormat != "json" {
		errs = append(errs, fmt.Errorf("--log-format is %q: want text or json", c.logFormat))
	}
	if !c.clustered() && (len(c.cluster.Join) > 0 || c.cluster.BootstrapExpect > 1) {
		errs = append(errs, errors.New("--join and --bootstrap-expect need what nodes trust each other by: "+
			"--cluster-key-file (make one with: head -c 32 /dev/urandom | base64 > cluster.key) or --internal-cert; or, on a "+
			"network where nobody else is, --insecure-internal"))
	}
	given := func(s string) bool { return s != "" }
	if parts := []string{c.internalCert, c.internalKey, c.internalCA, c.internalHost}; slices.ContainsFunc(parts,
		given) && slices.Contains(parts, "") {
		errs = append(errs, errors.New("--internal-cert, --internal-key, --internal-ca and --internal-host belong together"))
	}
	if c.cluster.Insecure && (c.clusterKeyFile != "" || c.internalCert != "") {
		errs = append(errs, errors.New("--insecure-internal contradicts --cluster-key-file and --internal-cert"))
	}
	return errors.Join(errs...)
}

// loadKeys reads the files by which nodes trust each other. The keys follow them.
func (c *config) loadKeys(cluster *holdfast.ClusterConfig) (err error) {
	if c.clusterKeyFile != "" {
		if cluster.Key, err = link.LoadKey(link.Files{ClusterKey: c.clusterKeyFile}); err != nil {
			return fmt.Errorf("--cluster-key-file: %w; make a key once, for all nodes, with: head -c 32 /dev/urandom | base64 > cluster.key", err)
		}
	}
	if c.internalCert != "" {
		files := link.Files{Certificate: c.internalCert, Key: c.internalKey, Authorities: c.internalCA, Host: c.internalHost}
		if cluster.Certificates, err = link.LoadKey(files); err != nil {
			return fmt.Errorf("--internal-cert, --internal-key, --internal-ca, --internal-host: %w", err)
		}
	}
	return nil
}

// inFlags names the flag in place of the field that a mistake is in.
func inFlags(err error) error {
	if several, ok := err.(interface{ Unwrap() []error }); ok {
		if parts := several.Unwrap(); errors.Join(parts...).Error() == err.Error() { // and no text around them
			errs := make([]error, len(parts))
			for i, part := range parts {
				errs[i] = inFlags(part)
			}
			return errors.Join(errs...)
		}
	}
	if mistake, ok := errors.AsType[*holdfast.FieldError](err); ok {
		if flag, ok := flagOf()[mistake.Field]; ok {
			return fmt.Errorf("--%s %w", flag, mistake.Err)
		}
	}
	return err
}

// notZero refuses nothing where something was asked for.
func notZero[T comparable](flag string, value T) error {
	var zero T
	if value == zero {
		return fmt.Errorf("--%s is %#v: leave it out for the default", flag, value)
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
