package script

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

// Extend adds JavaScript to a program, as cmd.Program.Extend.
func Extend(p cmd.Program, s cmd.IOStreams) cmd.Extension {
	return &extension{program: p, surroundings: s, renewWithin: defaultRenewWithin}
}

type extension struct {
	program      cmd.Program
	surroundings cmd.IOStreams

	file        string   // that has the bundle; "": the node runs what is deployed
	allow       []string // networks that fetch reaches although they are not public
	keyFile     string   // of secrets, where there is no cluster key
	renewWithin time.Duration
}

// Commands implements cmd.Extension.
func (e *extension) Commands() []*cobra.Command {
	return []*cobra.Command{
		newBuildCommand(e.surroundings), newDevCommand(e.program, e.surroundings), newDeployCommand(e.surroundings),
		newVersionsCommand(e.surroundings), newRollbackCommand(e.surroundings), newSecretCommand(e.surroundings), newTailCommand(e.surroundings),
	}
}

// AddFlags implements cmd.Extension.
func (e *extension) AddFlags(flags *pflag.FlagSet) {
	flags.StringVar(&e.file, "script", "",
		"file with a bundle of JavaScript, as 'holdfast build' writes it; the node runs it, and whatever takes its place in the file, "+
			"and not what is deployed to the cluster")
	addFetchFlag(flags, &e.allow)
	flags.DurationVar(&e.renewWithin, "js-renew-within", e.renewWithin,
		"how long a busy object may go on with the old code after a deployment; at most 5m")
	flags.StringVar(&e.keyFile, "secrets-key-file", "",
		"file with at least 32 bytes that encrypt what 'holdfast secret' puts, on a node without --cluster-key-file")
}

func addFetchFlag(flags *pflag.FlagSet, allow *[]string) {
	flags.StringSliceVar(allow, "js-fetch-allow", nil,
		"network, as 10.1.0.0/16, that fetch in JavaScript may reach although it is not public; may be repeated")
}

// Configure implements cmd.Extension.
func (e *extension) Configure(config *holdfast.Config) (cmd.Attachment, error) {
	allow, err := parseNetworks(e.allow)
	if err != nil {
		return nil, err
	}
	if e.renewWithin < 0 || e.renewWithin > maxRenewWithin {
		return nil, fmt.Errorf("--js-renew-within is %v: want 0 to %v", e.renewWithin, maxRenewWithin)
	}
	if e.file == "" {
		keys, err := e.secretsKeys(config)
		if err != nil {
			return nil, err
		}
		listening := new(tap)
		config.Log = listening.on(cmp.Or(config.Log, slog.Default()))
		d := newDesk(e.newSite(config, allow), keys, listening)
		config.HTTP.Middleware, config.AdminHandlers = d.site.front, d.operations()
		maps.Copy(config.AdminHandlers, d.site.inspections(d.registry.stored))
		return d, nil
	}
	f := &fileFollower{file: e.file}
	// A file that cannot run is told before the node joins a cluster.
	if f.first, err = f.read(); err != nil {
		return nil, err
	}
	f.site = e.newSite(config, allow)
	config.HTTP.Middleware, config.AdminHandlers = f.site.front, f.site.inspections(nil)
	return f, nil
}

func (e *extension) newSite(config *holdfast.Config, allow []netip.Prefix) *site {
	runtime := newRuntime(js.Config{Log: config.Log}, outbound.Config{Allow: allow, IsSelf: ownAddresses(config, allow)})
	s := newSite(runtime, config.Classes, config.Log)
	s.renewWithin = e.renewWithin
	return s
}

// secretsKeys returns where the keys for secrets come from, which are none if the node has no key.
func (e *extension) secretsKeys(config *holdfast.Config) (*keyring, error) {
	var key *holdfast.Key
	if config.Cluster != nil {
		key = config.Cluster.Key
	}
	if e.keyFile != "" {
		if key != nil {
			return nil, errors.New("--secrets-key-file is for nodes without --cluster-key-file, which encrypts secrets, too")
		}
		secret, err := os.ReadFile(e.keyFile)
		if err != nil {
			return nil, fmt.Errorf("--secrets-key-file: %w", err)
		}
		if key, err = holdfast.NewKey(secret); err != nil {
			return nil, fmt.Errorf("--secrets-key-file %s: %w", e.keyFile, err)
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
			errs = append(errs, fmt.Errorf("--js-fetch-allow is %q: want a network as 10.1.0.0/16", text))
			continue
		}
		networks = append(networks, network)
	}
	return networks, errors.Join(errs...)
}

// fileFollower keeps a site at what a file has.
type fileFollower struct {
	site  *site
	file  string
	first *bundle.Bundle
	seen  state // of the file when it was read last

	stop context.CancelFunc
	over chan struct{}
}

func (f *fileFollower) read() (*bundle.Bundle, error) {
	seen, err := stateOf(f.file)
	if err != nil {
		return nil, fmt.Errorf("--script: %w", err)
	}
	if seen.size > bundle.MaxPackedBytes {
		return nil, fmt.Errorf("--script %s has %d bytes: %w", f.file, seen.size, bundle.ErrTooLarge)
	}
	f.seen = seen
	data, err := os.ReadFile(f.file)
	if err != nil {
		return nil, fmt.Errorf("--script: %w", err)
	}
	b, err := bundle.Open(data)
	if err != nil {
		return nil, fmt.Errorf("--script %s: make one by 'holdfast build': %w", f.file, err)
	}
	return b, nil
}

// Attach implements cmd.Attachment.
func (f *fileFollower) Attach(ctx context.Context, node *holdfast.Node) error {
	f.site.attach(node)
	if err := f.site.run(ctx, f.first); err != nil {
		return err
	}
	ctx, f.stop = context.WithCancel(context.WithoutCancel(ctx))
	f.over = make(chan struct{})
	go func() {
		defer close(f.over)
		f.follow(ctx)
	}()
	return nil
}

// followEvery is how often the file is looked at.
const followEvery = 200 * time.Millisecond

func (f *fileFollower) follow(ctx context.Context) {
	tick := time.NewTicker(followEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if now, err := stateOf(f.file); err != nil || now == f.seen {
			continue // a file that is away is about to come back, or the last one stays good
		}
		b, err := f.read()
		if err == nil {
			err = deployment.CheckRollback((*f.site.now.Load())[0].release.bundle, b)
		}
		if err == nil {
			err = f.site.run(ctx, b)
		}
		if err != nil {
			f.site.log.Error("the new script does not run; the last one goes on", "file", f.file, "error", err)
		}
	}
}

// Close implements cmd.Attachment.
func (f *fileFollower) Close() {
	if f.stop != nil {
		f.stop()
		<-f.over
	}
	f.site.close()
}
