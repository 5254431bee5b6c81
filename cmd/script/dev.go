package script

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/objects/js"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/js/outbound"
	"github.com/holdfast-dev/holdfast/objects/js/project"
)

const devHelp = `Run a Wrangler project on this machine, and reload it with each change.

DIR has wrangler.jsonc, wrangler.json or wrangler.toml; default: this directory. FILE is a
main module, for a project file that names none. Data is kept in .holdfast in DIR.
A change reaches objects with their data, alarms and hibernating sockets;
one that cannot be built leaves the last version running.

With --nodes 3 there are three nodes, each a process of its own. Type a node's number to kill
it, as kill -9 does, and again to start it: clients of the others go on.`

// development is the command dev.
type development struct {
	program cmd.Program
	out     io.Writer
	log     io.Writer

	dir     string
	address string
	fresh   bool
	nodes   int
	repeats bool // the next build is for what changed while the build command ran
	allow   []string
	options project.Options
}

func newDevCommand(p cmd.Program, s cmd.IOStreams) *cobra.Command {
	d := &development{program: p, out: s.Stdout, log: s.Stderr, options: project.Options{Development: true, Output: s.Stderr}}
	c := &cobra.Command{
		Use:   "dev [DIR|FILE]",
		Short: "Run a project in JavaScript here, and reload it with each change",
		Long:  devHelp,
		Args:  oneDirectory,
		RunE: func(c *cobra.Command, args []string) error {
			d.dir, d.options.Main = place(args)
			if err := command.CheckAddress("http", d.address); err != nil {
				return command.Usage(err)
			}
			if d.nodes < 1 || d.nodes > maxDevNodes {
				return command.Usage(fmt.Errorf("--nodes is %d: want 1 to %d", d.nodes, maxDevNodes))
			}
			return d.run(c.Context())
		},
	}
	flags := c.Flags()
	flags.SortFlags = false
	flags.StringVar(&d.address, "http", "127.0.0.1:8787", "address for clients; further nodes take the ports behind it")
	flags.StringVarP(&d.options.Environment, "env", "e", "", "environment of the project file")
	flags.IntVar(&d.nodes, "nodes", 1, "nodes of the cluster")
	flags.BoolVar(&d.fresh, "fresh", false, "begin without data")
	addFetchFlag(flags, &d.allow)
	return c
}

// target is what runs the bundles of a developer.
type target interface {
	// run has a bundle take the place of the one before. After an error that one goes on.
	run(ctx context.Context, b *bundle.Bundle) error
}

func (d *development) run(ctx context.Context) error {
	allow, err := parseNetworks(d.allow)
	if err != nil {
		return command.Usage(err)
	}
	data, err := d.prepare()
	if err != nil {
		return err
	}
	if d.nodes > 1 {
		f, err := newFleet(d, data)
		if err != nil {
			return err
		}
		defer f.close()
		go f.obey(os.Stdin) // until the process ends
		d.reload(ctx, f)
		return nil
	}
	s, stop, err := d.start(ctx, data, append(allow, netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")))
	if err != nil {
		return err
	}
	d.reload(ctx, s)
	return stop()
}

// prepare makes the directory of what is kept between runs.
func (d *development) prepare() (string, error) {
	data := filepath.Join(d.dir, ".holdfast")
	if _, err := project.Read(d.dir, d.options); err != nil {
		return "", err // a directory without a project gets nothing
	}
	if d.fresh {
		if err := os.RemoveAll(data); err != nil {
			return "", fmt.Errorf("remove the data of earlier runs: %w", err)
		}
	}
	if err := os.MkdirAll(data, 0o700); err != nil {
		return "", err
	}
	return data, os.WriteFile(filepath.Join(data, ".gitignore"), []byte("*\n"), 0o600)
}

// start runs a node in this process.
func (d *development) start(ctx context.Context, data string, allow []netip.Prefix) (*site, func() error, error) {
	log := newDevLog(d.log)
	s := newSite(newRuntime(js.Config{Log: log, ShowErrors: true}, outbound.Config{Allow: allow}), d.program.Classes, log)
	node, err := holdfast.Start(ctx, holdfast.Config{
		Dir: filepath.Join(data, "node"), Name: "dev", Classes: d.program.Classes, HTTPAddr: d.address, Shards: devShards,
		HTTP: holdfast.HTTPConfig{Middleware: s.front}, Log: quiet(log),
	})
	if err != nil {
		s.close()
		return nil, nil, err
	}
	s.attach(node)
	say(d.out, "http://%s  (Ctrl-C ends it)\n", node.HTTPAddr())
	return s, func() error {
		err := node.Close()
		s.close()
		return err
	}, nil
}

// devShards are enough for a developer's data, and quick to start.
const devShards = 4

// reload has the target run what the sources say, now and after each change, until ctx ends.
func (d *development) reload(ctx context.Context, t target) {
	for ctx.Err() == nil {
		began := time.Now()
		built, read, err := d.build(ctx)
		if err == nil {
			err = t.run(ctx, built.Bundle)
		}
		switch {
		case ctx.Err() != nil:
		case err != nil:
			say(d.out, "\n%v\n\nwaiting for a change\n", err)
		default:
			say(d.out, "%s runs, after %d ms\n", built.Bundle.Script, time.Since(began).Milliseconds())
		}
		read.awaitChange(ctx)
	}
}

// build builds the project, and returns the files after whose change that has to be done again.
func (d *development) build(ctx context.Context) (*project.BuildResult, files, error) {
	before := look(filesBelow(d.dir)) // all of them count after an error: esbuild does not say which it has read then
	p, err := project.Read(d.dir, d.options)
	if err != nil {
		return nil, before, err
	}
	watched := p.WatchDirs()
	inputs := look(filesBelow(watched...))
	built, err := p.Build(ctx)
	// What changed meanwhile may be the command's own output, so that is a reason to run it again only once.
	if d.repeats = !d.repeats && !maps.Equal(inputs, look(filesBelow(watched...))); len(watched) > 0 && !d.repeats {
		before = look(filesBelow(d.dir))
	}
	if err != nil {
		return nil, before, err
	}
	for _, note := range append(p.Warnings(), built.Warnings...) {
		say(d.out, "note: %s\n", note)
	}
	read := look(append(built.Files, filesBelow(watched...)...))
	for name := range read {
		if state, ok := before[name]; ok { // it may have been saved again since it was read
			read[name] = state
		}
	}
	return built, read, nil
}
