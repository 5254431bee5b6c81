package cmd

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

const defaultAdminAddr = "127.0.0.1:8081"

// AdminCommand makes cmd a client of the admin API. It adds the --admin, --admin-token-file and
// --output flags, and calls run with a client configured from them.
func AdminCommand(s IOStreams, cmd *cobra.Command,
	run func(ctx context.Context, node *AdminClient, args []string) error,
) *cobra.Command {
	flags := addAdminFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		node, err := flags.open(cmd, s)
		if err != nil {
			return err
		}
		return run(cmd.Context(), node, args)
	}
	return cmd
}

type adminFlags struct {
	address   string
	tokenFile string
	output    *command.OutputFlag
}

func addAdminFlags(cmd *cobra.Command) *adminFlags {
	f := &adminFlags{address: defaultAdminAddr}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&f.address, "admin", f.address, "admin address of the node to contact")
	flags.StringVar(&f.tokenFile, "admin-token-file", f.tokenFile, "file containing the node's admin token")
	f.output = command.AddOutput(flags)
	return f
}

// open validates the flags and returns a client. --admin and --admin-token-file default to the same
// environment variables that a node reads. The other flags ignore the environment, so that a
// variable cannot turn on a flag such as --force.
func (f *adminFlags) open(cmd *cobra.Command, s IOStreams) (*AdminClient, error) {
	for name, value := range map[string]*string{"admin": &f.address, "admin-token-file": &f.tokenFile} {
		if text, ok := s.LookupEnv(command.EnvironmentName(name)); ok && !cmd.Flags().Changed(name) {
			*value = text
		}
	}
	f.address = strings.TrimSuffix(strings.TrimPrefix(f.address, "http://"), "/")
	if err := command.CheckAddress("admin", f.address); err != nil {
		return nil, command.Usage(err)
	}
	if err := f.output.Validate(); err != nil {
		return nil, command.Usage(err)
	}
	token, err := loadAdminToken(f.tokenFile)
	if err != nil {
		return nil, err
	}
	return &AdminClient{f.output.To(s.Stdout), adminclient.New(dialable(f.address), token)}, nil
}

// dialable replaces a wildcard host such as 0.0.0.0 with the loopback address.
func dialable(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return address
}

// AdminClient sends requests to one node's admin API (Call, Send) and prints results in the format
// selected by --output (Print, Printf).
type AdminClient struct {
	command.Printer
	*adminclient.Client
}

// retry calls attempt until it succeeds, fails permanently, or ctx is done.
func retry(ctx context.Context, interval time.Duration, transient func(error) bool, attempt func() error) error {
	var last error
	for {
		err := attempt()
		if err == nil || !transient(err) {
			return err
		}
		if last == nil || ctx.Err() == nil { // if ctx interrupted this attempt, keep the previous error
			last = err
		}
		if !loadclient.Pause(ctx, interval) {
			return fmt.Errorf("timed out; last attempt: %w", last)
		}
	}
}
