package javascript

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

type Server struct {
	program cmd.Program
	Stdout  io.Writer
	Stderr  io.Writer

	Dir        string
	HTTPAddr   string
	Fresh      bool
	Nodes      int
	rebuilding bool // the next build is for files that changed during the build command
	FetchAllow []string
	Project    project.Options
}

func newDevCommand(p cmd.Program, s cmd.IOStreams) *cobra.Command {
	d := &Server{program: p, Stdout: s.Stdout, Stderr: s.Stderr, Project: project.Options{Development: true, Output: s.Stderr}}
	c := &cobra.Command{
		Use:   "dev [DIR|FILE]",
		Short: "Run a JavaScript project locally and reload it on every change",
		Long:  devHelp,
		Args:  optionalProjectArg,
		RunE: func(c *cobra.Command, args []string) error {
			d.Dir, d.Project.Main = projectPath(args)
			if err := command.CheckAddress("http", d.HTTPAddr); err != nil {
				return command.Usage(err)
			}
			if d.Nodes < 1 || d.Nodes > MaxNodes {
				return command.Usage(fmt.Errorf("--nodes is %d: want 1 to %d", d.Nodes, MaxNodes))
			}
			return d.Run(c.Context())
		},
	}
	flags := c.Flags()
	flags.SortFlags = false
	flags.StringVar(&d.HTTPAddr, "http", "127.0.0.1:8787", "address of the public listener; further nodes use the following ports")
	flags.StringVarP(&d.Project.Environment, "env", "e", "", "environment in the Wrangler configuration")
	flags.IntVar(&d.Nodes, "nodes", 1, "number of nodes")
	flags.BoolVar(&d.Fresh, "fresh", false, "delete the data of earlier runs")
	addFetchFlag(flags, &d.FetchAllow)
	return c
}

// bundleRunner is a single in-process node or a localCluster.
type bundleRunner interface {
	// Run replaces the running bundle. After an error the previous one keeps running.
	Run(ctx context.Context, b *bundle.Bundle) error
}

func (d *Server) Run(ctx context.Context) error {
	allow, err := parseNetworks(d.FetchAllow)
	if err != nil {
		return command.Usage(err)
	}
	data, err := d.prepareDataDir()
	if err != nil {
		return err
	}
	if d.Nodes > 1 {
		f, err := newLocalCluster(d, data)
		if err != nil {
			return err
		}
		defer f.close()
		go f.readCommands(os.Stdin) // a read of the terminal cannot be canceled, so this ends with the process
		d.watch(ctx, f)
		return nil
	}
	s, stop, err := d.start(ctx, data, append(allow, netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")))
	if err != nil {
		return err
	}
	d.watch(ctx, s)
	return stop()
}

func (s *Server) prepareDataDir() (string, error) {
	data := filepath.Join(s.Dir, ".holdfast")
	if _, err := project.Read(s.Dir, s.Project); err != nil {
		return "", err // leave a directory that is not a project untouched
	}
	if s.Fresh {
		if err := os.RemoveAll(data); err != nil {
			return "", fmt.Errorf("remove the data of earlier runs: %w", err)
		}
	}
	if err := os.MkdirAll(data, 0o700); err != nil {
		return "", err
	}
	return data, os.WriteFile(filepath.Join(data, ".gitignore"), []byte("*\n"), 0o600)
}

func (d *Server) start(ctx context.Context, data string, allow []netip.Prefix) (*ScriptHost, func() error, error) {
	log := NewConsoleLogger(d.Stderr)
	s := newSite(newRuntime(js.Config{Log: log, ShowErrors: true}, outbound.Config{Allow: allow}), d.program.Classes, log)
	node, err := holdfast.Start(ctx, holdfast.Config{
		Dir: filepath.Join(data, "node"), Name: "dev", Classes: d.program.Classes, HTTPAddr: d.HTTPAddr, Shards: singleNodeShards,
		HTTP: holdfast.HTTPConfig{Middleware: s.route}, Log: warningsOnly(log),
	})
	if err != nil {
		s.Close()
		return nil, nil, err
	}
	s.Attach(node)
	printf(d.Stdout, "http://%s  (Ctrl-C ends it)\n", node.HTTPAddr())
	return s, func() error {
		err := node.Close()
		s.Close()
		return err
	}, nil
}

// singleNodeShards is small so that the node starts quickly.
const singleNodeShards = 4

// watch builds and runs the project, and again after every change, until ctx ends.
func (s *Server) watch(ctx context.Context, t bundleRunner) {
	for ctx.Err() == nil {
		began := time.Now()
		built, read, err := s.build(ctx)
		if err == nil {
			err = t.Run(ctx, built.Bundle)
		}
		switch {
		case ctx.Err() != nil:
		case err != nil:
			printf(s.Stdout, "\n%v\n\nwaiting for a change\n", err)
		default:
			printf(s.Stdout, "%s runs, after %d ms\n", built.Bundle.Script, time.Since(began).Milliseconds())
		}
		read.awaitChange(ctx)
	}
}

// build builds the project and returns the files to watch.
func (s *Server) build(ctx context.Context) (*project.BuildResult, watchSet, error) {
	before := newWatchSet(listFiles(s.Dir)) // after an error all files are watched: esbuild does not report its inputs then
	p, err := project.Read(s.Dir, s.Project)
	if err != nil {
		return nil, before, err
	}
	watched := p.WatchDirs()
	inputs := newWatchSet(listFiles(watched...))
	built, err := p.Build(ctx)
	// A file that changed during the build may be the command's own output, so it triggers only one
	// rebuild.
	if s.rebuilding = !s.rebuilding && !maps.Equal(inputs, newWatchSet(listFiles(watched...))); len(watched) > 0 && !s.rebuilding {
		before = newWatchSet(listFiles(s.Dir))
	}
	if err != nil {
		return nil, before, err
	}
	for _, note := range append(p.Warnings(), built.Warnings...) {
		printf(s.Stdout, "note: %s\n", note)
	}
	read := newWatchSet(append(built.Files, listFiles(watched...)...))
	for name := range read {
		if state, ok := before[name]; ok { // the file may have been saved again during the build
			read[name] = state
		}
	}
	return built, read, nil
}
