package javascript

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/internal/deployments"
	"github.com/holdfast-dev/holdfast/transport/reload"
)

// Extend adds the JavaScript commands and flags to a program. Assign it to [cmd.Program.Extend].
func Extend(p cmd.Program, s cmd.IOStreams) cmd.Extension {
	return &extension{program: p, streams: s, reloadTimeout: deployments.DefaultReloadTimeout}
}

type extension struct {
	program cmd.Program
	streams cmd.IOStreams

	bundleFiles    []string
	fetchAllow     []string
	secretsKeyFile string
	reloadTimeout  time.Duration
}

// Commands implements cmd.Extension.
func (e *extension) Commands() []*cobra.Command {
	commands := []*cobra.Command{
		newBuildCommand(e.streams), newDeployCommand(e.streams),
		newVersionsCommand(e.streams), newRollbackCommand(e.streams), newSecretCommand(e.streams), newTailCommand(e.streams),
	}
	for _, c := range commands {
		c.GroupID = "JavaScript"
	}
	return append(commands, newDevCommand(e.program, e.streams))
}

// AddFlags implements cmd.Extension.
func (e *extension) AddFlags(flags *pflag.FlagSet) {
	flags.StringArrayVar(&e.bundleFiles, "script", nil,
		"bundle file from 'holdfast build' to run and reload on change, "+
			"instead of the projects deployed to the cluster (repeatable)")
	addFetchFlag(flags, &e.fetchAllow)
	flags.DurationVar(&e.reloadTimeout, "js-reload-timeout", e.reloadTimeout,
		"how long a busy object may keep running old code after a deployment (at most 5m)")
	flags.StringVar(&e.secretsKeyFile, "secrets-key-file", "",
		"file with a key of at least 32 bytes that encrypts secrets, for a node without --cluster-key-file")
}

func addFetchFlag(flags *pflag.FlagSet, allow *[]string) {
	flags.StringSliceVar(allow, "js-fetch-allow", nil,
		"private network, such as 10.1.0.0/16, that JavaScript fetch may reach (repeatable)")
}

// Configure implements cmd.Extension.
func (e *extension) Configure(config *holdfast.Config) (cmd.RunningExtension, error) {
	allow, err := parseNetworks(e.fetchAllow)
	if err != nil {
		return nil, err
	}
	if err := command.CheckRange("js-reload-timeout", e.reloadTimeout, 0, deployments.MaxReloadTimeout); err != nil {
		return nil, err
	}
	options := deployments.ScriptHostOptions{FetchAllow: allow, ReloadTimeout: e.reloadTimeout}
	settings := map[string]string{
		"script": fmt.Sprint(len(e.bundleFiles) > 0), "js-fetch-allow": fmt.Sprint(slices.Sorted(slices.Values(e.fetchAllow))),
	}
	maps.Copy(settings, config.SharedSettings)
	config.SharedSettings = settings
	if len(e.bundleFiles) > 0 {
		return attachment(deployments.NewFileWatcher(config, options, e.bundleFiles...))
	}
	key, err := e.secretsKey(config)
	if err != nil {
		return nil, err
	}
	if config.Restore != nil {
		config.Restore.Key = key
	}
	return attachment(deployments.NewController(config, options, key))
}

// attachment returns a nil interface if err is set, instead of one that holds a nil pointer.
func attachment(a cmd.RunningExtension, err error) (cmd.RunningExtension, error) {
	if err != nil {
		return nil, err
	}
	return a, nil
}

// secretsKey returns the key that protects secrets, or nil if the node has none.
func (e *extension) secretsKey(config *holdfast.Config) (*holdfast.Key, error) {
	var key *holdfast.Key
	if config.Cluster != nil {
		key = config.Cluster.Key
	}
	if e.secretsKeyFile != "" {
		if key != nil {
			return nil, errors.New("--secrets-key-file cannot be combined with --cluster-key-file, which already encrypts secrets")
		}
		secret, err := os.ReadFile(e.secretsKeyFile)
		if err == nil {
			err = reload.CheckWriters(e.secretsKeyFile)
		}
		if err != nil {
			return nil, fmt.Errorf("--secrets-key-file: %w", err)
		}
		if key, err = holdfast.NewKey(secret); err != nil {
			return nil, fmt.Errorf("--secrets-key-file %s: %w", e.secretsKeyFile, err)
		}
	}
	return key, nil
}

func parseNetworks(texts []string) ([]netip.Prefix, error) {
	var networks []netip.Prefix
	var errs []error
	for _, text := range texts {
		network, err := netip.ParsePrefix(text)
		if err != nil {
			errs = append(errs, fmt.Errorf("--js-fetch-allow is %q: want a network such as 10.1.0.0/16", text))
			continue
		}
		networks = append(networks, network)
	}
	return networks, errors.Join(errs...)
}
