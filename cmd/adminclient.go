package cmd

import (
	"context"
	"net"
	"net/netip"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/operator"
)

// defaultAddress is where a node serves operators if nothing else is said.
const defaultAddress = "127.0.0.1:8081"

// operatorCommand completes a command that asks a node: run gets the one that the flags
// name. It should print by the client's print or printf, which know for whom.
func operatorCommand(s IOStreams, cmd *cobra.Command,
	run func(ctx context.Context, node *adminClient, args []string) error,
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

// adminFlags are what every command for operators takes.
type adminFlags struct {
	address   string
	tokenFile string
	output    *command.OutputFlag
}

func addAdminFlags(cmd *cobra.Command) *adminFlags {
	f := &adminFlags{address: defaultAddress}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&f.address, "admin", f.address, "where the node to ask serves operators, its own --admin")
	flags.StringVar(&f.tokenFile, "admin-token-file", f.tokenFile, "file with the token of that node's --admin-token-file")
	f.output = command.AddOutput(flags)
	return f
}

// open checks the flags and returns the node to ask. A flag that the command line
// left alone is as the environment says, which is that of the node: address and
// token only, since nothing else of a command should come from afar.
func (f *adminFlags) open(cmd *cobra.Command, s IOStreams) (*adminClient, error) {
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
	return &adminClient{f.output.To(s.Stdout), operator.New(dialable(f.address), token)}, nil
}

// dialable replaces a host that means all addresses of a machine, which is how a
// node in a container listens, by this machine's own.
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

// adminClient asks one node's operator API, and prints what came of it.
type adminClient struct {
	command.Printer
	*operator.Client
}
