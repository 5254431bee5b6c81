package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd"
	cli "github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/devserver"
)

// killURLVariable tells a node of 'holdfast demo' where its pages can ask for a kill. It only adds the
// buttons: no node has a way to kill a node.
const killURLVariable = "HOLDFAST_DEMO_KILL_URL"

// demoDowntime is long enough to see that the demos work without the node.
const demoDowntime = 5 * time.Second

func newDemoCommand(s cmd.IOStreams) *cobra.Command {
	options := devserver.Options{Nodes: 3, HTTPAddr: devserver.DefaultHTTPAddr, Stdin: s.Stdin, Stdout: s.Stdout, Stderr: s.Stderr}
	c := &cobra.Command{
		Use:     "demo",
		GroupID: "Running a node",
		Short:   "Run a local cluster with the demos",
		Long: `Run a cluster on loopback, with its data in ./holdfast-cluster, until Ctrl-C.

The demo pages have buttons that kill a node, which restarts after five seconds. You can also
enter a node's number, or use kill -9. The node then stays down until you enter its number.`,
		Args: cli.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := options.Validate(); err != nil {
				return err
			}
			if address, err := netip.ParseAddrPort(options.HTTPAddr); err != nil || !address.Addr().Is4() || !address.Addr().IsLoopback() {
				return cli.Usage(fmt.Errorf("--http is %q: want an IPv4 loopback address, because the demos can kill nodes", options.HTTPAddr))
			}
			if err := cli.CheckRange("nodes", options.Nodes, 3, devserver.MaxNodes); err != nil {
				return cli.Usage(err)
			}
			return runDemoCluster(c.Context(), options)
		},
	}
	options.AddFlags(c.Flags())
	return c
}

// runDemoCluster runs the nodes, and the listener through which their pages kill them, until ctx ends.
func runDemoCluster(ctx context.Context, o devserver.Options) error {
	executable, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locate the executable: %w", err)
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer listener.Close() //nolint:errcheck // the server has usually closed it
	cluster, err := devserver.NewCluster(o, o.DataDir(), devserver.Program{
		Path:  executable,
		Flags: []string{"--demo-endpoints", strings.Join(o.URLs(), ","), "--origin", strings.Join(o.Origins(), ",")},
		Env:   []string{killURLVariable + "=http://" + listener.Addr().String()},
	})
	if err != nil {
		return err
	}
	defer cluster.Close()
	if err := cluster.Restart(ctx); err != nil {
		if ctx.Err() != nil {
			return nil // stopped by the user
		}
		return err
	}
	go cluster.ReadCommands(o.Stdin)
	server := &http.Server{ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute, Handler: &devserver.KillHandler{
		Cluster: cluster, Host: listener.Addr().String(), Origins: o.Origins(), Downtime: demoDowntime, Lifetime: ctx,
	}}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { _ = server.Serve(listener) }) // if it fails, the pages report that the buttons do not work
	_, err = fmt.Fprintf(o.Stdout, "The cluster is ready. The demos are at %s/\n", o.URLs()[0])
	if err == nil {
		<-ctx.Done()
	}
	return errors.Join(err, server.Close())
}
