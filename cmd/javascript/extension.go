package javascript

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/objects/js"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/js/deployment"
	"github.com/holdfast-dev/holdfast/objects/js/outbound"
)

// Extend adds the JavaScript commands and flags to a program. Assign it to [cmd.Program.Extend].
func Extend(p cmd.Program, s cmd.IOStreams) cmd.Extension {
	return &extension{program: p, streams: s, reloadTimeout: DefaultReloadTimeout}
}

type extension struct {
	program cmd.Program
	streams cmd.IOStreams

	bundleFile     string
	fetchAllow     []string
	secretsKeyFile string
	reloadTimeout  time.Duration
}

// Commands implements cmd.Extension.
func (e *extension) Commands() []*cobra.Command {
	return []*cobra.Command{
		newBuildCommand(e.streams), newDevCommand(e.program, e.streams), newDeployCommand(e.streams),
		newVersionsCommand(e.streams), newRollbackCommand(e.streams), newSecretCommand(e.streams), newTailCommand(e.streams),
	}
}

// AddFlags implements cmd.Extension.
func (e *extension) AddFlags(flags *pflag.FlagSet) {
	flags.StringVar(&e.bundleFile, "script", "",
		"bundle file from 'holdfast build' to run and reload on change, "+
			"instead of the projects deployed to the cluster")
	addFetchFlag(flags, &e.fetchAllow)
	flags.DurationVar(&e.reloadTimeout, "js-renew-within", e.reloadTimeout,
		"how long a busy object may keep running old code after a deployment (at most 5m)")
	flags.StringVar(&e.secretsKeyFile, "secrets-key-file", "",
		"file with a key of at least 32 bytes that encrypts secrets, for a node without --cluster-key-file")
}

func addFetchFlag(flags *pflag.FlagSet, allow *[]string) {
	flags.StringSliceVar(allow, "js-fetch-allow", nil,
		"private network, such as 10.1.0.0/16, that JavaScript fetch may reach (repeatable)")
}

// Configure implements cmd.Extension.
func (e *extension) Configure(config *holdfast.Config) (cmd.Attachment, error) {
	allow, err := parseNetworks(e.fetchAllow)
	if err != nil {
		return nil, err
	}
	if e.reloadTimeout < 0 || e.reloadTimeout > MaxReloadTimeout {
		return nil, fmt.Errorf("--js-renew-within is %v: want 0 to %v", e.reloadTimeout, MaxReloadTimeout)
	}
	if e.bundleFile == "" {
		keys, err := e.secretsKey(config)
		if err != nil {
			return nil, err
		}
		capture := new(logCapture)
		config.Log = capture.wrap(cmp.Or(config.Log, slog.Default()))
		d := newDesk(e.newSite(config, allow), keys, capture)
		config.HTTP.Middleware, config.AdminHandlers = d.host.route, d.adminHandlers()
		maps.Copy(config.AdminHandlers, d.host.inspectHandlers(d.registry.fetchByPrefix))
		return d, nil
	}
	f := &FileWatcher{file: e.bundleFile}
	// A file that cannot run is told before the node joins a cluster.
	if f.first, err = f.read(); err != nil {
		return nil, err
	}
	f.host = e.newSite(config, allow)
	config.HTTP.Middleware, config.AdminHandlers = f.host.route, f.host.inspectHandlers(nil)
	return f, nil
}

func (e *extension) newSite(config *holdfast.Config, allow []netip.Prefix) *ScriptHost {
	runtime := newRuntime(js.Config{Log: config.Log}, outbound.Config{Allow: allow, IsSelf: ownAddresses(config, allow)})
	s := newSite(runtime, config.Classes, config.Log)
	s.reloadTimeout = e.reloadTimeout
	return s
}

// secretsKey returns the key that protects secrets, or nil if the node has none.
func (e *extension) secretsKey(config *holdfast.Config) (*keyring, error) {
	var key *holdfast.Key
	if config.Cluster != nil {
		key = config.Cluster.Key
	}
	if e.secretsKeyFile != "" {
		if key != nil {
			return nil, errors.New("--secrets-key-file cannot be combined with --cluster-key-file, which already encrypts secrets")
		}
		secret, err := os.ReadFile(e.secretsKeyFile)
		if err != nil {
			return nil, fmt.Errorf("--secrets-key-file: %w", err)
		}
		if key, err = holdfast.NewKey(secret); err != nil {
			return nil, fmt.Errorf("--secrets-key-file %s: %w", e.secretsKeyFile, err)
		}
	}
	ring := &keyring{source: key}
	_, err := ring.keys() // remembers the initial keys
	return ring, err
}

// newRuntime returns a runtime whose fetch reaches public addresses, and the networks that are allowed.
func newRuntime(config js.Config, guard outbound.Config) *js.Runtime {
	// Workers are in UTC everywhere. The engine takes the process's time zone when its first heap
	// is made, and for good; Go has to have read it for the log by then.
	_, _ = time.Now().Zone()
	_ = os.Setenv("TZ", "UTC0") // the name is valid
	config.Fetch = outbound.New(guard)
	return js.New(config)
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

// FileWatcher runs the bundle in a file, and reloads it when the file changes.
type FileWatcher struct {
	host  *ScriptHost
	file  string
	first *bundle.Bundle
	stamp FileStamp // when the file was last read

	stop context.CancelFunc
	done chan struct{}
}

func (f *FileWatcher) read() (*bundle.Bundle, error) {
	seen, err := StatFile(f.file)
	if err != nil {
		return nil, fmt.Errorf("--script: %w", err)
	}
	if seen.size > bundle.MaxPackedBytes {
		return nil, fmt.Errorf("--script %s has %d bytes: %w", f.file, seen.size, bundle.ErrTooLarge)
	}
	f.stamp = seen
	data, err := os.ReadFile(f.file)
	if err != nil {
		return nil, fmt.Errorf("--script: %w", err)
	}
	b, err := bundle.Open(data)
	if err != nil {
		return nil, fmt.Errorf("--script %s: create the file with 'holdfast build': %w", f.file, err)
	}
	return b, nil
}

// Attach runs the bundle on the node and starts to watch the file.
func (f *FileWatcher) Attach(ctx context.Context, node *holdfast.Node) error {
	f.host.Attach(node)
	if err := f.host.Run(ctx, f.first); err != nil {
		return err
	}
	ctx, f.stop = context.WithCancel(context.WithoutCancel(ctx))
	f.done = make(chan struct{})
	go func() {
		defer close(f.done)
		f.watch(ctx)
	}()
	return nil
}

const filePollInterval = 200 * time.Millisecond

func (f *FileWatcher) watch(ctx context.Context) {
	tick := time.NewTicker(filePollInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if now, err := StatFile(f.file); err != nil || now == f.stamp {
			continue // a missing file is probably being replaced
		}
		b, err := f.read()
		if err == nil {
			err = deployment.CheckRollback((*f.host.active.Load())[0].release.bundle, b)
		}
		if err == nil {
			err = f.host.Run(ctx, b)
		}
		if err != nil {
			f.host.log.Error("could not load the changed bundle; the previous version keeps running", "file", f.file, "error", err)
		}
	}
}

// Close stops the watcher. The node must have stopped.
func (f *FileWatcher) Close() {
	if f.stop != nil {
		f.stop()
		<-f.done
	}
	f.host.Close()
}
