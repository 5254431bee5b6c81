package cmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
)

const serveHelp = `Holdfast serves durable objects: small stateful servers with a name, of which
one at most acts at any moment, and whose every acknowledged write survives.

An object is reached by its class and name; it comes to life with its first call:

  holdfast &
  curl %s

The node listens on loopback only, because it asks nobody who they are. Give it
another address when something in front of it does, or on a network you trust.

Each flag can be set by an environment variable: --max-body-bytes is
HOLDFAST_MAX_BODY_BYTES. The command line wins.

SIGTERM or SIGINT stops the node gracefully; a second one ends it at once.`

const serveExamples = `  holdfast                                     # a node of its own, data in ./holdfast-data
  holdfast --data /var/lib/holdfast --http 0.0.0.0:8080
  holdfast --cluster-key-file key --internal 0.0.0.0:7000 --gossip 0.0.0.0:7946 --join holdfast.example.com --bootstrap-expect 3
  HOLDFAST_LOG_FORMAT=json holdfast serve`

// newServeCommand makes the command that runs a node until its context ends.
func newServeCommand(s IOStreams, p Program) *cobra.Command {
	cfg := defaultConfig()
	cfg.node.Classes, cfg.node.Build = p.Classes, p.build()
	var extension Extension
	if p.Extend != nil {
		extension = p.Extend(p, s)
	}
	cmd := &cobra.Command{
		Use:     "serve",
		Short:   "Run a node (what holdfast does without a command)",
		Long:    fmt.Sprintf(serveHelp, firstCall(cfg.node, "http://"+cfg.node.HTTPAddr)),
		Example: serveExamples,
		Args:    command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := setFromEnvironment(cmd.Flags(), s.LookupEnv); err != nil {
				return command.Usage(err)
			}
			return serve(cmd.Context(), cfg, extension, s)
		},
	}
	addFlags(cmd.Flags(), cfg)
	if extension != nil {
		extension.AddFlags(cmd.Flags())
	}
	return cmd
}

func addFlags(flags *pflag.FlagSet, cfg *config) {
	flags.SortFlags = false
	flags.StringVar(&cfg.node.HTTPAddr, "http", cfg.node.HTTPAddr, "address for clients: HTTP and WebSockets")
	flags.StringVar(&cfg.node.AdminAddr, "admin", cfg.node.AdminAddr,
		"address for operators: health, metrics, and what 'holdfast status' and its like ask")
	flags.StringVar(&cfg.adminTokenFile, "admin-token-file", cfg.adminTokenFile,
		"file with a secret of at least 16 bytes that operators have to give, but for health and metrics; without it only loopback is served")
	flags.StringVar(&cfg.node.Name, "name", cfg.node.Name, "name of this node; default: as the data directory records it, else the host name")
	flags.StringVar(&cfg.node.Dir, "data", cfg.node.Dir,
		"directory of all that the node keeps; made if missing, used by one process at a time")
	flags.IntVar(&cfg.node.Shards, "shards", cfg.node.Shards,
		"slices of the object space, a power of two; fixed when the data directory is first used")
	flags.IntVar(&cfg.node.FeatureLevel, "feature-level", cfg.node.FeatureLevel,
		"newest forms of data that the cluster may write; the level before, on one node, keeps an upgrade from becoming final")

	flags.DurationVar(&cfg.node.Limits.IdleTimeout, "idle-timeout", cfg.node.Limits.IdleTimeout,
		"an object without events for that long leaves memory; its state stays")
	flags.DurationVar(&cfg.node.Limits.IdempotencyTTL, "idempotency-ttl", cfg.node.Limits.IdempotencyTTL,
		"how long the answer to a call with an Idempotency-Key is kept, so that a retry gets it instead of running again")
	flags.IntVar(&cfg.node.Limits.Objects, "max-objects", cfg.node.Limits.Objects,
		"objects in memory at a time; beyond it the idle ones go, then calls get 503")
	flags.Int64Var(&cfg.node.Limits.MemoryBytes, "max-memory-bytes", cfg.node.Limits.MemoryBytes,
		"memory that clients, other nodes and calls under way may make this node hold; at the bound the client or call that "+
			"holds most is ended; default: half of what the process may take (GOMEMLIMIT, or its container's limit), else 1 GiB")
	flags.Int64Var(&cfg.node.Limits.BodyBytes, "max-body-bytes", cfg.node.Limits.BodyBytes, "largest body of a request; larger ones get 413")
	flags.IntVar(&cfg.node.Limits.MessageBytes, "max-message-bytes", cfg.node.Limits.MessageBytes,
		"largest message that a socket may send; a larger one closes it with 1009")
	flags.StringSliceVar(&cfg.node.HTTP.Hosts, "public-host", cfg.node.HTTP.Hosts,
		"name under which clients reach this node, as example.com or *.example.com; without it only names that no stranger "+
			"can have, such as localhost; * = any")
	flags.StringSliceVar(&cfg.node.HTTP.Origins, "origin", cfg.node.HTTP.Origins,
		"origin of web pages, besides this node's own, that may call objects and open sockets, as https://example.com; * = all")
	flags.StringSliceVar(&cfg.node.HTTP.TrustedProxies, "trusted-proxies", cfg.node.HTTP.TrustedProxies,
		"networks, as 10.0.0.0/8, of proxies in front of this node whose X-Forwarded-For or Forwarded says who the client is")
	flags.DurationVar(&cfg.node.Limits.StopTimeout, "stop-timeout", cfg.node.Limits.StopTimeout,
		"how long a graceful stop may wait for calls that are running")
	flags.DurationVar(&cfg.node.Limits.CloseSpread, "close-spread", cfg.node.Limits.CloseSpread,
		"time over which a graceful stop then closes the clients' sockets, so that they do not all come back at once")

	flags.StringVar(&cfg.logLevel, "log-level", cfg.logLevel, "debug, info, warn or error")
	flags.StringVar(&cfg.logFormat, "log-format", cfg.logFormat, "text or json")

	flags.StringSliceVar(&cfg.cluster.Join, "join", cfg.cluster.Join,
		"addresses or DNS names of other nodes' gossip; tried for ever; a node that has them never forms a cluster alone")
	flags.IntVar(&cfg.cluster.BootstrapExpect, "bootstrap-expect", cfg.cluster.BootstrapExpect,
		"nodes that form a new cluster together; of no effect once the data directory belongs to a cluster")
	flags.BoolVar(&cfg.cluster.WaitForName, "wait-for-name", cfg.cluster.WaitForName,
		"if a living node has this one's name, wait until it is gone, and do not end; for a node that takes another's place")
	flags.StringVar(&cfg.cluster.PeerAddr, "internal", cfg.cluster.PeerAddr,
		"address for other nodes: replication, forwarded calls and sockets")
	flags.StringVar(&cfg.cluster.GossipAddr, "gossip", cfg.cluster.GossipAddr, "address for membership, UDP and TCP")
	flags.StringVar(&cfg.cluster.AdvertiseHost, "advertise", cfg.cluster.AdvertiseHost,
		"host or IP at which other nodes reach --internal and --gossip; default: as they listen, else the first private address")
	flags.StringVar(&cfg.cluster.Zone, "zone", cfg.cluster.Zone, "what may fail at once with this node; replicas are spread over zones")
	flags.DurationVar(&cfg.cluster.GracePeriod, "grace-period", cfg.cluster.GracePeriod,
		"how long a node must be gone until others take its replicas")

	flags.StringVar(&cfg.clusterKeyFile, "cluster-key-file", cfg.clusterKeyFile,
		"file with a secret of at least 32 bytes, the same on all nodes: they trust each other by it and encrypt with it; "+
			"followed when the file changes; a second line may hold the next key, or the last")
	flags.StringVar(&cfg.internalCert, "internal-cert", cfg.internalCert,
		"certificate (PEM) for other nodes, in place of one derived from the cluster key; followed when the files change; "+
			"gossip is encrypted by the cluster key only")
	flags.StringVar(&cfg.internalKey, "internal-key", cfg.internalKey, "private key (PEM) of --internal-cert")
	flags.StringVar(&cfg.internalCA, "internal-ca", cfg.internalCA, "authorities (PEM) of all nodes' certificates")
	flags.StringVar(&cfg.internalHost, "internal-host", cfg.internalHost, "host name in every node's certificate")
	flags.BoolVar(&cfg.cluster.Insecure, "insecure-internal", cfg.cluster.Insecure,
		"let nodes talk without encryption, and without proof of who they are")
}

// setFromEnvironment sets each flag that the command line left alone from its
// variable, and reports every value that does not fit.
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

// flagOf returns the flag that sets a field of a node's configuration.
func flagOf() map[string]string {
	return map[string]string{
		"HTTPAddr":                "http",
		"AdminAddr":               "admin",
		"Name":                    "name",
		"Dir":                     "data",
		"Shards":                  "shards",
		"FeatureLevel":            "feature-level",
		"Limits.IdleTimeout":      "idle-timeout",
		"Limits.IdempotencyTTL":   "idempotency-ttl",
		"Limits.Objects":          "max-objects",
		"Limits.MemoryBytes":      "max-memory-bytes",
		"Limits.BodyBytes":        "max-body-bytes",
		"Limits.MessageBytes":     "max-message-bytes",
		"HTTP.Hosts":              "public-host",
		"HTTP.Origins":            "origin",
		"HTTP.TrustedProxies":     "trusted-proxies",
		"Limits.StopTimeout":      "stop-timeout",
		"Limits.CloseSpread":      "close-spread",
		"Cluster.Join":            "join",
		"Cluster.BootstrapExpect": "bootstrap-expect",
		"Cluster.WaitForName":     "wait-for-name",
		"Cluster.PeerAddr":        "internal",
		"Cluster.GossipAddr":      "gossip",
		"Cluster.AdvertiseHost":   "advertise",
		"Cluster.Zone":            "zone",
		"Cluster.GracePeriod":     "grace-period",
		"Cluster.Insecure":        "insecure-internal",
	}
}
