package command

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// DefaultAdminAddr is the default of --admin.
const DefaultAdminAddr = "127.0.0.1:8081"

// Admin makes cmd a client of the admin API. It adds --output and the flags that begin
// with --admin, and calls run with a client configured from them.
func Admin(s Streams, cmd *cobra.Command,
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
	address    string
	tokenFile  string
	caFile     string
	serverName string
	output     *OutputFlag
}

func addAdminFlags(cmd *cobra.Command) *adminFlags {
	f := &adminFlags{address: DefaultAdminAddr}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&f.address, "admin", f.address, "admin address of the node to contact: HOST:PORT, or https://HOST:PORT for TLS")
	flags.StringVar(&f.tokenFile, "admin-token-file", f.tokenFile, "file containing an admin token")
	flags.StringVar(&f.caFile, "admin-ca", "", "CA certificates (PEM) that verify the node, instead of the system's; implies TLS")
	flags.StringVar(&f.serverName, "admin-server-name", "", "name in the node's certificate, if it is not the host of --admin; implies TLS")
	f.output = AddOutput(flags)
	return f
}

// open validates the flags and returns a client. The flags that begin with --admin default to
// environment variables, like those of a node. The other flags ignore the environment, so that a
// variable cannot turn on a flag such as --force.
func (f *adminFlags) open(cmd *cobra.Command, s Streams) (*AdminClient, error) {
	for name, value := range map[string]*string{
		"admin": &f.address, "admin-token-file": &f.tokenFile, "admin-ca": &f.caFile, "admin-server-name": &f.serverName,
	} {
		if text, ok := s.LookupEnv(EnvironmentName(name)); ok && !cmd.Flags().Changed(name) {
			*value = text
		}
	}
	address, secure := strings.CutPrefix(f.address, "https://")
	f.address = strings.TrimSuffix(strings.TrimPrefix(address, "http://"), "/")
	if err := CheckAddress("admin", f.address); err != nil {
		return nil, Usage(err)
	}
	if err := f.output.Validate(); err != nil {
		return nil, Usage(err)
	}
	token, err := LoadAdminToken(f.tokenFile)
	if err != nil {
		return nil, err
	}
	var config *tls.Config
	if secure || f.caFile != "" || f.serverName != "" {
		if config, err = f.tlsConfig(); err != nil {
			return nil, err
		}
	}
	return &AdminClient{f.output.To(s.Stdout), adminclient.NewTLS(Dialable(f.address), token, config)}, nil
}

func (f *adminFlags) tlsConfig() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: f.serverName}
	if f.caFile == "" {
		return config, nil
	}
	authorities, err := os.ReadFile(f.caFile)
	if err != nil {
		return nil, fmt.Errorf("--admin-ca: %w", err)
	}
	config.RootCAs = x509.NewCertPool()
	if !config.RootCAs.AppendCertsFromPEM(authorities) {
		return nil, fmt.Errorf("--admin-ca: %s has no PEM certificate", f.caFile)
	}
	return config, nil
}

// Dialable replaces a wildcard host such as 0.0.0.0 with the loopback address.
func Dialable(address string) string {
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
	Printer
	*adminclient.Client
}

const maxSecretBytes = 64 << 10

// LoadAdminToken reads the --admin-token-file. It returns "" if path is empty.
func LoadAdminToken(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	content, err := ReadSecret(path)
	if err != nil {
		return "", fmt.Errorf("--admin-token-file: %w", err)
	}
	token, err := admin.ParseToken(content)
	if err != nil {
		return "", fmt.Errorf("--admin-token-file: %w (create one with: head -c 32 /dev/urandom | base64 > admin.token)", err)
	}
	return token, nil
}

// ReadSecret reads a file of up to 64 KiB.
func ReadSecret(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	secret, err := io.ReadAll(io.LimitReader(f, maxSecretBytes+1))
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	if len(secret) > maxSecretBytes {
		return nil, fmt.Errorf("%s is larger than %d bytes", path, maxSecretBytes)
	}
	return secret, nil
}
