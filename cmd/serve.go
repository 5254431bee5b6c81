package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/traceexport"
)

const serveHelp = `Holdfast runs durable objects: small, named, stateful servers. Each object has at most one
active instance, and its writes are acknowledged only after a quorum of replicas stores them.

An object is addressed by class and name, and is created by its first request:

  holdfast &
  curl %s

By default the node listens on loopback and does not authenticate clients. Any other address,
--public-host and --trusted-proxies require --auth, which selects guests, JSON Web Tokens, API keys
or, explicitly, none.

Every flag has an environment variable, such as HOLDFAST_MAX_BODY_BYTES for
--max-body-bytes. Flags take precedence. The standard OTEL_* variables enable tracing.

SIGTERM or SIGINT starts a graceful shutdown; a second signal exits immediately.`

const serveExamples = `  holdfast                                     # standalone node, data in ./holdfast-data
  holdfast --http 0.0.0.0:8080 --auth jwt --auth-issuer https://login.example.com --auth-audience chat --auth-rules rules.json
  holdfast --cluster-key-file key --peer-addr 0.0.0.0:7000 --gossip 0.0.0.0:7946 --join holdfast.example.com --bootstrap-expect 3
  HOLDFAST_LOG_FORMAT=json holdfast serve`

func newServeCommand(s IOStreams, p Program) *cobra.Command {
	cfg := defaultConfig()
	cfg.node.Classes, cfg.node.Build, cfg.node.TracerProvider = p.Classes, p.build(), p.TracerProvider
	cfg.auth, cfg.node.HTTP.Routes, cfg.node.HTTP.Middleware = newAuthFlags(p), p.Routes, p.Middleware
	var extension Extension
	if p.Extend != nil {
		extension = p.Extend(p, s)
	}
	cmd := &cobra.Command{
		Use:     "serve",
		Short:   "Run a node (the default command)",
		Long:    fmt.Sprintf(serveHelp, exampleRequest(cfg.node, "http://"+cfg.node.HTTPAddr)),
		Example: serveExamples,
		Args:    command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := setFromEnvironment(cmd.Flags(), s.LookupEnv); err != nil {
				return command.Usage(err)
			}
			exitWithSupervisor(s)
			return serve(cmd.Context(), cfg, p.Configure, extension, s)
		},
	}
	addFlags(cmd.Flags(), cfg)
	if extension != nil {
		extension.AddFlags(cmd.Flags())
	}
	return cmd
}

// serve runs a node until ctx is done or the node fails, then shuts it down gracefully.
func serve(ctx context.Context, flags *serveConfig, configure func(*holdfast.Config), extension Extension, s IOStreams) error {
	cfg, err := flags.nodeConfig()
	if err != nil {
		return err
	}
	log, err := newLogger(s.Stderr, flags)
	if err != nil {
		return err
	}
	if err := checkSecretPermissions(flags, log); err != nil {
		return err
	}
	if cfg.AuditLog, err = openAuditLog(flags.auditLog, s.Stdout); err != nil {
		return err
	}
	cfg.Log, cfg.Limits.ProcessBytes = log, applyMemoryLimit()
	cfg.Platform.Fatal = func(err error) {
		log.Error("fatal error; exiting", "error", err)
		s.Die()
	}
	if configure != nil {
		configure(&cfg)
	}
	if err := injectBug(&cfg, s); err != nil {
		return err
	}
	defer traceexport.Configure(&cfg, s.LookupEnv, log)()
	var attachment RunningExtension
	if extension != nil {
		if attachment, err = extension.Configure(&cfg); err != nil {
			return command.Usage(err)
		}
	}
	if attachment != nil {
		defer attachment.Close()
	}
	started := time.Now()
	node, err := holdfast.Start(ctx, cfg)
	if err != nil {
		if ctx.Err() != nil {
			return fmt.Errorf("stopped during startup: %w", err)
		}
		return flags.restoreKeys.explain(withFlagNames(err))
	}
	if attachment != nil {
		if err := attachment.Attach(ctx, node); err != nil {
			return errors.Join(err, node.Close())
		}
	}
	log.Info("node is up", "name", node.Name(), "cluster", node.ClusterID(), "took", time.Since(started).Round(time.Millisecond))
	if through := cfg.Exposure(); through != "" && !cfg.Auth.Enabled() {
		log.Warn(exposedMessage, "flag", "http", "address", node.HTTPAddr().String(), "through", through)
	}
	if tcp, ok := node.AdminAddr().(*net.TCPAddr); ok && !tcp.IP.IsLoopback() && cfg.AdminToken == "" && cfg.AdminTokensFile == "" {
		log.Warn(exposedMessage, "flag", "admin", "address", tcp.String())
	}
	if flags.cluster.Insecure {
		log.Warn("peer authentication and encryption are disabled", "flag", "insecure-peers")
	}
	banner := s.Stdout
	if flags.auditLog == "-" {
		banner = io.Discard // standard output carries only JSON lines
	}
	if err := printBanner(banner, cfg, node); err != nil {
		log.Warn("cannot write the startup banner", "error", err)
	}

	select {
	case <-ctx.Done():
		log.Info("shutting down; send a second signal to exit immediately")
	case err = <-node.Failed():
		err = fmt.Errorf("the node stopped serving: %w", err)
	}
	return errors.Join(err, node.Close())
}

func printBanner(w io.Writer, cfg holdfast.Config, node *holdfast.Node) error {
	data, err := filepath.Abs(cfg.Dir)
	if err != nil {
		data = cfg.Dir
	}
	clients := listenerURL(node.HTTPAddr(), cfg.HTTP.TLS)
	_, err = fmt.Fprintf(w, `Holdfast node %s is up. Stop it with Ctrl-C.
  admin      %s
  clients    %s
  data       %s
  try        curl %s
`, node.Name(), listenerURL(node.AdminAddr(), cfg.AdminTLS), clients, data, exampleRequest(cfg, clients))
	return err
}

func listenerURL(address net.Addr, files holdfast.TLSFiles) string {
	if files.Cert != "" {
		return "https://" + command.Dialable(address.String())
	}
	return "http://" + command.Dialable(address.String())
}

// exampleRequest returns curl arguments for the first class that has an example without a body.
func exampleRequest(cfg holdfast.Config, clients string) string {
	for _, name := range slices.Sorted(maps.Keys(cfg.Classes)) {
		if intro := cfg.Classes[name].Example; intro != nil && intro.Body == "" {
			return "-X " + intro.Method + " " + clients + "/objects/" + name + "/" + intro.Path
		}
	}
	return clients + "/"
}

const exposedMessage = "listener is reachable from other machines and authentication is disabled"

func newLogger(w io.Writer, cfg *serveConfig) (*slog.Logger, error) {
	level, err := parseLevel(cfg.logLevel)
	if err != nil {
		return nil, err
	}
	options := &slog.HandlerOptions{Level: level}
	if cfg.logFormat == "json" {
		return slog.New(slog.NewJSONHandler(w, options)), nil
	}
	return slog.New(slog.NewTextHandler(w, options)), nil
}
