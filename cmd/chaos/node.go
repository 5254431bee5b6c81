package chaos

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/memberlist"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/builtin"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/diskfault"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/hostfault"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/local"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/netfault"
	"github.com/holdfast-dev/holdfast/internal/node"
)

// nodeCommand is the hidden subcommand that runs a node.
const nodeCommand = "node"

// runNode runs a node whose disk, clock and network support fault injection.
func runNode(ctx context.Context, p Program) (code int) {
	classes := builtin.Classes()
	maps.Copy(classes, p.Classes)
	p.Classes = classes

	m := hostfault.New(os.Getenv(local.ConditionsVariable), cluster.LeaseClock)
	following, stop := context.WithCancel(context.WithoutCancel(ctx)) // keep polling during shutdown
	var follower sync.WaitGroup
	follower.Go(func() { m.Poll(following) })
	defer follower.Wait()
	defer stop()

	var dial func(context.Context, string) (net.Conn, error)
	var members memberlist.Transport
	if address, ok := os.LookupEnv(local.ProxyVariable); ok {
		gossip, err := listenForGossip(address)
		if err != nil {
			fmt.Fprintf(os.Stderr, "listen for gossip at %s: %v\n", address, err)
			return 1
		}
		proxy := netfault.InProcessProxy(m.Link)
		dial, members = proxy.Dial, proxy.Gossip(gossip)
	}
	own := p.Program.Configure
	p.Program.Configure = func(c *holdfast.Config) {
		if own != nil {
			own(c)
		}
		extras := node.ExtrasOf(&c.Internal)
		extras.FS, extras.Gossip = diskfault.New(vfs.Default, os.Getenv(local.DiskModeVariable)), members
		c.Platform.Dial, c.Platform.Clock = dial, m.Clock
	}
	streams := cmd.IOStreams{LookupEnv: os.LookupEnv, Stdout: os.Stdout, Stderr: os.Stderr, Die: func() { os.Exit(1) }}
	return cmd.Run(ctx, p.Program, os.Args[2:], streams)
}

func listenForGossip(address string) (*memberlist.NetTransport, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	return memberlist.NewNetTransport(&memberlist.NetTransportConfig{
		BindAddrs: []string{at.Addr().String()}, BindPort: int(at.Port()), Logger: slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo),
	})
}
