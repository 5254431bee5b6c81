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

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
)

// serve runs a node on this machine's network and disk until ctx ends or the
// node fails, and stops it gracefully.
func serve(ctx context.Context, flags *config, extension Extension, s IOStreams) error {
	cfg, err := flags.complete()
	if err != nil {
		return err
	}
	log, err := newLogger(s.Stderr, flags)
	if err != nil {
		return err
	}
	if err := checkSecrets(flags, log); err != nil {
		return err
	}
	cfg.Log, cfg.Limits.ProcessBytes = log, memoryLimit()
	cfg.Platform = command.PlatformOf(s)
	cfg.Platform.Fatal = func(err error) {
		log.Error("the node ends at once", "error", err)
		s.Die()
	}
	if err := makeMistakes(&cfg, s); err != nil {
		return err
	}
	attachment, err := configure(extension, &cfg)
	if err != nil {
		return command.Usage(err)
	}
	defer attachment.Close()
	started := time.Now()
	node, err := holdfast.Start(ctx, cfg)
	if err != nil {
		if ctx.Err() != nil {
			return fmt.Errorf("stopped before the node was up: %w", err)
		}
		return inFlags(err)
	}
	if err := attachment.Attach(ctx, node); err != nil {
		return errors.Join(err, node.Close())
	}
	log.Info("node is up", "name", node.Name(), "cluster", node.ClusterID(), "took", time.Since(started).Round(time.Millisecond))
	warnOfOpenDoors(log, "http", node.HTTPAddr())
	if cfg.AdminToken == "" {
		warnOfOpenDoors(log, "admin", node.AdminAddr())
	}
	if flags.cluster.Insecure {
		log.Warn("nodes talk without encryption, and without proof of who they are", "flag", "insecure-internal")
	}
	if err := greet(s.Stdout, cfg, node); err != nil {
		log.Warn("nobody reads what the node says of itself", "error", err)
	}

	select {
	case <-ctx.Done():
		log.Info("stopping; a second signal ends the node at once")
	case err = <-node.Failed():
		err = fmt.Errorf("the node stopped serving: %w", err)
	}
	return errors.Join(err, node.Close())
}

// configure lets an extension change the configuration. What it returns is never nil.
func configure(extension Extension, cfg *holdfast.Config) (Attachment, error) {
	if extension == nil {
		return nothing{}, nil
	}
	attachment, err := extension.Configure(cfg)
	if attachment == nil {
		attachment = nothing{}
	}
	return attachment, err
}

// nothing is what most nodes have attached.
type nothing struct{}

// Attach implements Attachment.
func (nothing) Attach(context.Context, *holdfast.Node) error { return nil }

// Close implements Attachment.
func (nothing) Close() {}

// greet tells the person who started the node where it is and what to try.
func greet(w io.Writer, cfg holdfast.Config, node *holdfast.Node) error {
	data, err := filepath.Abs(cfg.Dir)
	if err != nil {
		data = cfg.Dir
	}
	clients := "http://" + reachable(node.HTTPAddr())
	_, err = fmt.Fprintf(w, `Holdfast node %s is up. Stop it with Ctrl-C.
  operators  http://%s
  clients    %s
  data       %s
  try        curl %s
`, node.Name(), reachable(node.AdminAddr()), clients, data, firstCall(cfg, clients))
	return err
}

// firstCall returns the arguments of a command that calls an object, if a class says how.
func firstCall(cfg holdfast.Config, clients string) string {
	for _, name := range slices.Sorted(maps.Keys(cfg.Classes)) {
		if intro := cfg.Classes[name].Intro; intro != nil && intro.Body == "" {
			return "-X " + intro.Method + " " + clients + "/objects/" + name + "/" + intro.Path
		}
	}
	return clients + "/"
}

// reachable replaces an address that means all of this machine's by one that a
// client on this machine can dial.
func reachable(a net.Addr) string {
	tcp, ok := a.(*net.TCPAddr)
	if !ok || !tcp.IP.IsUnspecified() {
		return a.String()
	}
	local := *tcp
	local.IP = net.IPv4(127, 0, 0, 1)
	return local.String()
}

// warnOfOpenDoors says so when more than this machine can reach a port.
func warnOfOpenDoors(log *slog.Logger, flag string, address net.Addr) {
	if tcp, ok := address.(*net.TCPAddr); ok && !tcp.IP.IsLoopback() {
		log.Warn("reachable from other machines, and nobody is asked who they are", "flag", flag, "address", tcp.String())
	}
}
