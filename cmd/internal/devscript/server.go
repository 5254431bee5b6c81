package devscript

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd/internal/devserver"
	"github.com/holdfast-dev/holdfast/cmd/internal/traceexport"
	"github.com/holdfast-dev/holdfast/internal/activity"
	"github.com/holdfast-dev/holdfast/internal/deployments"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/js/project"
)

// Source is a project to run.
type Source struct {
	Dir     string
	Options project.Options
}

// Server runs projects for development. Set the exported fields and call Run.
type Server struct {
	devserver.Options

	// Clients reach only the first project. The data of all is kept in its .holdfast subdirectory.
	Projects []Source

	Classes    map[string]actor.Class // Go classes; used only if Nodes is 1
	FetchAllow []netip.Prefix         // private networks that fetch may reach, besides loopback
}

// bundleRunner is a single in-process node or a bundleCluster.
type bundleRunner interface {
	// Run replaces the running bundles. After an error the previous ones keep running.
	Run(ctx context.Context, bundles ...*bundle.Bundle) error
}

// Run serves the projects until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	data, err := s.prepareDataDir()
	if err != nil {
		return err
	}
	allow := append([]netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}, s.FetchAllow...)
	if s.Nodes == 1 {
		return s.runSingleNode(ctx, data, allow)
	}
	cluster, err := newBundleCluster(s, data, allow)
	if err != nil {
		return err
	}
	defer cluster.nodes.Close()
	go cluster.nodes.ReadCommands(s.Stdin)
	s.watch(ctx, cluster)
	return nil
}

func (s *Server) prepareDataDir() (string, error) {
	for _, source := range s.Projects {
		if _, err := project.Read(source.Dir, source.Options); err != nil {
			return "", err // do not modify a directory that is not a project
		}
	}
	if s.Fresh {
		if err := os.RemoveAll(filepath.Join(s.Projects[0].Dir, ".holdfast")); err != nil {
			return "", fmt.Errorf("remove the data of earlier runs: %w", err)
		}
	}
	return devserver.MakeWorkDir(s.Projects[0].Dir)
}

// singleNodeShards is small so that the node starts quickly.
const singleNodeShards = 4

func (s *Server) runSingleNode(ctx context.Context, data string, allow []netip.Prefix) error {
	terminal := devserver.NewConsoleLogger(s.Stderr)
	log, logs := activity.CaptureLog(terminal)
	config := holdfast.Config{
		Dir: filepath.Join(data, "node"), Name: "dev", Classes: s.Classes, Shards: singleNodeShards,
		HTTPAddr: s.HTTPAddr, AdminAddr: s.Admin(), Log: log, Auth: &holdfast.AuthConfig{Disabled: true},
	}
	defer traceexport.Configure(&config, os.LookupEnv, config.Log)()
	host := deployments.NewScriptHost(&config, deployments.ScriptHostOptions{FetchAllow: allow, Development: true})
	defer host.Close()
	config.Log = logs.Wrap(devserver.WarningsOnly(terminal)) // affects only the node; the script host already has the unfiltered logger
	node, err := holdfast.Start(ctx, config)
	if err != nil {
		return fmt.Errorf("start a node with --http %s --admin %s: %w", config.HTTPAddr, config.AdminAddr, err)
	}
	if err := host.Attach(node); err != nil {
		return errors.Join(err, node.Close())
	}
	printf(s.Stdout, "http://%s  admin %s  console http://%[2]s/  (Ctrl-C to stop)\n", node.HTTPAddr(), node.AdminAddr())
	s.watch(ctx, host)
	return node.Close()
}

// watch builds and runs the projects. It rebuilds a project after every change of its files, until ctx ends.
func (s *Server) watch(ctx context.Context, t bundleRunner) {
	builders := make([]*builder, len(s.Projects))
	for i, source := range s.Projects {
		builders[i] = &builder{Source: source, out: s.Stdout}
	}
	for ctx.Err() == nil {
		began := time.Now()
		var bundles []*bundle.Bundle
		var watched []devserver.WatchSet
		var err error
		for i, b := range builders {
			if b.read == nil || b.read.Changed() {
				if b.built, b.read, b.err = b.build(ctx); b.err == nil {
					b.built.Bundle.Private = i > 0
				}
			}
			watched = append(watched, b.read)
			if err = errors.Join(err, b.err); b.err == nil {
				bundles = append(bundles, b.built.Bundle)
			}
		}
		if err == nil {
			err = t.Run(ctx, bundles...)
		}
		switch {
		case ctx.Err() != nil:
		case err != nil:
			printf(s.Stdout, "\n%v\n\nwaiting for a change\n", err)
		default:
			printRunning(s.Stdout, bundles, time.Since(began))
		}
		devserver.AwaitChange(ctx, 15*time.Millisecond, watched...)
	}
}

// printRunning names the running projects, and those that they bind but that do not run.
func printRunning(out io.Writer, bundles []*bundle.Bundle, took time.Duration) {
	for _, b := range bundles {
		for _, service := range b.Services {
			if !slices.ContainsFunc(bundles, func(other *bundle.Bundle) bool { return other.Script == service.Script }) {
				printf(out, "note: %s binds the project %s as %s; to run it too, add its directory to the command\n",
					b.Script, service.Script, service.Binding)
			}
		}
		printf(out, "%s runs the latest build (ready in %d ms)\n", b.Script, took.Milliseconds())
	}
}

// builder holds the last build of a project.
type builder struct {
	Source

	out        io.Writer
	built      *project.BuildResult
	read       devserver.WatchSet
	err        error
	rebuilding bool // set if files changed during the last build, so that another build follows
}

// build builds the project and returns the files to watch.
func (b *builder) build(ctx context.Context) (*project.BuildResult, devserver.WatchSet, error) {
	before := devserver.NewWatchSet(devserver.ListFiles(b.Dir)) // if the build fails, esbuild reports no inputs, so all files are watched
	p, err := project.Read(b.Dir, b.Options)
	if err != nil {
		return nil, before, err
	}
	watched := p.WatchDirs()
	inputs := devserver.NewWatchSet(devserver.ListFiles(watched...))
	built, err := p.Build(ctx)
	// If files change during a build, the project is rebuilt once. Changes during that rebuild are
	// ignored, because a build command that modifies watched files would otherwise loop forever.
	b.rebuilding = !b.rebuilding && !maps.Equal(inputs, devserver.NewWatchSet(devserver.ListFiles(watched...)))
	if len(watched) > 0 && !b.rebuilding {
		before = devserver.NewWatchSet(devserver.ListFiles(b.Dir))
	}
	if err != nil {
		return nil, before, err
	}
	for _, note := range append(p.Warnings(), built.Warnings...) {
		printf(b.out, "note: %s\n", note)
	}
	read := devserver.NewWatchSet(append(built.Files, devserver.ListFiles(watched...)...))
	for name := range read {
		if state, ok := before[name]; ok { // use the earlier stamp to detect an edit made during the build
			read[name] = state
		}
	}
	return built, read, nil
}

// printf prints a progress message and ignores write errors.
func printf(out io.Writer, format string, args ...any) { _, _ = fmt.Fprintf(out, format, args...) }
