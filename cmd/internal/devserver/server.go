package devserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd/internal/traceexport"
	"github.com/holdfast-dev/holdfast/internal/activity"
	"github.com/holdfast-dev/holdfast/internal/deployments"
	"github.com/holdfast-dev/holdfast/internal/retry"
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
	// Clients reach only the first project. The data of all is kept in its .holdfast subdirectory.
	Projects []Source

	Classes map[string]actor.Class // Go classes; used only if Nodes is 1
	Nodes   int                    // 1 to MaxNodes
	Fresh   bool                   // delete the data of earlier runs

	// HTTPAddr and AdminAddr are the first node's addresses; further nodes use consecutive ports.
	// AdminAddr defaults to a loopback address whose port is the HTTP port plus MaxNodes.
	HTTPAddr, AdminAddr string
	FetchAllow          []netip.Prefix // private networks that fetch may reach, besides loopback

	Stdin          io.Reader // node numbers to kill or restart; may be nil
	Stdout, Stderr io.Writer
}

// bundleRunner is a single in-process node or a localCluster.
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
	cluster, err := newLocalCluster(s, data, allow)
	if err != nil {
		return err
	}
	defer cluster.close()
	if s.Stdin != nil {
		go cluster.readCommands(s.Stdin) // a terminal read cannot be canceled, so this goroutine runs until the process exits
	}
	s.watch(ctx, cluster)
	return nil
}

// adminAddr returns AdminAddr or its default. The default is a loopback address, because the admin
// API needs no token in development.
func (s *Server) adminAddr() string {
	host, port, _ := net.SplitHostPort(s.HTTPAddr) // an invalid address fails when the node listens
	if !net.ParseIP(host).IsLoopback() {
		host = "127.0.0.1"
	}
	return cmp.Or(s.AdminAddr, addToPort(net.JoinHostPort(host, port), MaxNodes))
}

// addToPort adds n to the port of address. It does not change port 0, which selects a free port.
func addToPort(address string, n int) string {
	host, text, _ := net.SplitHostPort(address)
	port, err := strconv.Atoi(text)
	if err != nil || port == 0 {
		return address
	}
	return net.JoinHostPort(host, strconv.Itoa(port+n))
}

func (s *Server) prepareDataDir() (string, error) {
	for _, source := range s.Projects {
		if _, err := project.Read(source.Dir, source.Options); err != nil {
			return "", err // do not modify a directory that is not a project
		}
	}
	data := filepath.Join(s.Projects[0].Dir, ".holdfast")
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

// singleNodeShards is small so that the node starts quickly.
const singleNodeShards = 4

func (s *Server) runSingleNode(ctx context.Context, data string, allow []netip.Prefix) error {
	terminal := NewConsoleLogger(s.Stderr)
	log, logs := activity.CaptureLog(terminal)
	config := holdfast.Config{
		Dir: filepath.Join(data, "node"), Name: "dev", Classes: s.Classes, Shards: singleNodeShards,
		HTTPAddr: s.HTTPAddr, AdminAddr: s.adminAddr(), Log: log, Auth: &holdfast.AuthConfig{Disabled: true},
	}
	defer traceexport.Configure(&config, os.LookupEnv, config.Log)()
	host := deployments.NewScriptHost(&config, deployments.ScriptHostOptions{FetchAllow: allow, Development: true})
	defer host.Close()
	config.Log = logs.Wrap(warningsOnly(terminal)) // affects only the node; the script host already has the unfiltered logger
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
		var err error
		for i, b := range builders {
			if b.read == nil || b.read.changed() {
				if b.built, b.read, b.err = b.build(ctx); b.err == nil {
					b.built.Bundle.Private = i > 0
				}
			}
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
		awaitChange(ctx, builders)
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
	read       watchedFiles
	err        error
	rebuilding bool // set if files changed during the last build, so that another build follows
}

// build builds the project and returns the files to watch.
func (b *builder) build(ctx context.Context) (*project.BuildResult, watchedFiles, error) {
	before := newWatchSet(listFiles(b.Dir)) // if the build fails, esbuild reports no inputs, so all files are watched
	p, err := project.Read(b.Dir, b.Options)
	if err != nil {
		return nil, before, err
	}
	watched := p.WatchDirs()
	inputs := newWatchSet(listFiles(watched...))
	built, err := p.Build(ctx)
	// If files change during a build, the project is rebuilt once. Changes during that rebuild are
	// ignored, because a build command that modifies watched files would otherwise loop forever.
	if b.rebuilding = !b.rebuilding && !maps.Equal(inputs, newWatchSet(listFiles(watched...))); len(watched) > 0 && !b.rebuilding {
		before = newWatchSet(listFiles(b.Dir))
	}
	if err != nil {
		return nil, before, err
	}
	for _, note := range append(p.Warnings(), built.Warnings...) {
		printf(b.out, "note: %s\n", note)
	}
	read := newWatchSet(append(built.Files, listFiles(watched...)...))
	for name := range read {
		if state, ok := before[name]; ok { // use the earlier stamp to detect an edit made during the build
			read[name] = state
		}
	}
	return built, read, nil
}

// printf prints a progress message and ignores write errors.
func printf(out io.Writer, format string, args ...any) { _, _ = fmt.Fprintf(out, format, args...) }

// watchedFiles holds the modification time and size of each file that a build read.
type watchedFiles map[string]deployments.FileStamp

func newWatchSet(names []string) watchedFiles {
	all := make(watchedFiles, len(names))
	for _, name := range names {
		all[name], _ = deployments.StatFile(name) // a missing file may be created later
	}
	return all
}

const maxWatchedFiles = 5000

// listFiles returns the absolute paths below dirs, except in node_modules and hidden directories.
func listFiles(dirs ...string) (names []string) {
	for _, dir := range dirs {
		dir, _ = filepath.Abs(dir) // on failure the walk finds nothing
		_ = filepath.WalkDir(dir, func(name string, entry os.DirEntry, err error) error {
			if err != nil {
				return nil //nolint:nilerr // what cannot be read is not watched
			}
			if base := entry.Name(); entry.IsDir() && name != dir && (base == "node_modules" || base[0] == '.') {
				return filepath.SkipDir
			}
			if len(names) < maxWatchedFiles { // includes directories, whose stamp changes when a file is added
				names = append(names, name)
			}
			return nil
		})
	}
	return names
}

func (all watchedFiles) changed() bool {
	for name, before := range all {
		if now, _ := deployments.StatFile(name); now != before {
			return true
		}
	}
	return false
}

// awaitChange returns when a file has changed or ctx ends. It polls, because polling needs no open
// file descriptors. It spends at most a tenth of its time checking files.
func awaitChange(ctx context.Context, builders []*builder) {
	for {
		began := time.Now()
		if slices.ContainsFunc(builders, func(b *builder) bool { return b.read.changed() }) ||
			!retry.Sleep(ctx, max(15*time.Millisecond, 10*time.Since(began))) {
			return
		}
	}
}
