package devserver

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/typescript"
)

// GoHelp is the part of the dev command's help that describes Go programs.
const GoHelp = `A Go program is rebuilt when one of its sources or embedded files changes. The nodes are then
restarted in turn, each once the previous one is ready. If a build fails, the nodes keep running.
Files that the types command has generated in DIR are kept up to date. Data is kept in
DIR/holdfast-data for one node, and in DIR/holdfast-cluster for several. Flags after -- are
passed to the nodes.`

// goPollInterval is short compared with the time to link a program.
const goPollInterval = 200 * time.Millisecond

// HasGoFiles reports whether dir is a directory with Go source files.
func HasGoFiles(dir string) bool {
	entries, _ := os.ReadDir(dir) // an unreadable directory has no files
	return slices.ContainsFunc(entries, func(entry os.DirEntry) bool { return filepath.Ext(entry.Name()) == ".go" })
}

// RunGo runs the main package in dir on local nodes until ctx ends, as GoHelp describes. flags are
// passed to the nodes.
func RunGo(ctx context.Context, o Options, dir string, flags []string) error {
	if err := o.Validate(); err != nil {
		return err
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	if !HasGoFiles(dir) {
		return command.Usage(fmt.Errorf("%s has no Go files: name the directory of a main package, or create one with 'holdfast new'", dir))
	}
	if _, err := exec.LookPath("go"); err != nil {
		return fmt.Errorf("%w; install Go from https://go.dev/dl", err)
	}
	work, err := MakeWorkDir(dir)
	if err != nil {
		return err
	}
	b := &goBuilder{dir: dir, executable: filepath.Join(work, "program")}
	program := Program{Path: b.executable, Dir: dir, Flags: flags}
	if o.Nodes > 1 { // so that a page can reconnect to another node
		program.Flags = append([]string{"--origin", strings.Join(o.Origins(), ",")}, flags...)
	}
	cluster, err := NewCluster(o, filepath.Join(dir, o.DataDir()), program)
	if err != nil {
		return err
	}
	defer cluster.Close()
	go cluster.ReadCommands(o.Stdin)
	b.run(ctx, cluster)
	return nil
}

// MakeWorkDir creates the directory .holdfast in dir, which Git ignores, and returns its path.
func MakeWorkDir(dir string) (string, error) {
	work := filepath.Join(dir, ".holdfast")
	if err := os.MkdirAll(work, 0o700); err != nil {
		return "", err
	}
	return work, os.WriteFile(filepath.Join(work, ".gitignore"), []byte("*\n"), 0o600)
}

// goBuilder builds a main package.
type goBuilder struct {
	dir, executable string

	inputs []string // from the last successful 'go list'
}

// run builds the program and restarts the cluster after every change, until ctx ends.
func (b *goBuilder) run(ctx context.Context, cluster *Cluster) {
	var running [sha256.Size]byte // the executable that all nodes run; zero if there is none
	failed := false
	for ctx.Err() == nil {
		printf(cluster.out, "building %s\n", b.dir)
		began := time.Now()
		watched := b.watch(ctx)
		built, err := b.build(ctx)
		if err == nil && built != running {
			if err := b.updateTypes(ctx); err != nil && ctx.Err() == nil {
				printf(cluster.out, "cannot update the TypeScript types: %v\n", err)
			}
		}
		if watched.Changed() { // an edit during the build, or new types that the program embeds
			continue
		}
		changed := err == nil && built != running
		if changed {
			if running, err = built, cluster.Restart(ctx); err != nil {
				clear(running[:])
			}
		}
		switch {
		case ctx.Err() != nil:
		case err != nil:
			printf(cluster.out, "\n%v\n\nwaiting for a change\n", err)
		case changed || failed:
			printf(cluster.out, "%s runs the latest build (ready in %.1f s)\n", filepath.Base(b.dir), time.Since(began).Seconds())
		}
		failed = err != nil
		AwaitChange(ctx, goPollInterval, watched)
	}
}

// watch records the state of the next build's inputs. They include all directories of the program, where
// a missing package or embedded file may appear. They do not include other files, such as a log.
func (b *goBuilder) watch(ctx context.Context) WatchSet {
	watched := NewWatchSet(slices.DeleteFunc(ListFiles(b.dir), func(name string) bool {
		info, err := os.Stat(name)
		return err == nil && !info.IsDir() && filepath.Ext(name) != ".go" && !strings.HasPrefix(filepath.Base(name), "go.")
	}))
	if inputs, err := b.listInputs(ctx); err == nil { // the build reports the error
		b.inputs = inputs
	}
	all := NewWatchSet(b.inputs)
	maps.Copy(all, watched) // the earlier state reveals a file that was added while 'go list' ran
	return all
}

// listInputs returns the files and directories of the packages that the program needs, except those
// that cannot change: the standard library and downloaded modules.
func (b *goBuilder) listInputs(ctx context.Context) (inputs []string, err error) {
	const fields = "Dir,Module,GoFiles,CgoFiles,IgnoredGoFiles,EmbedFiles"
	list, err := b.command(ctx, "go", "list", "-e", "-deps", "-buildvcs=false", "-json="+fields, ".")
	if err != nil {
		return nil, err
	}
	type module struct {
		Version, GoMod string
		Replace        *module
	}
	for decoder := json.NewDecoder(bytes.NewReader(list)); decoder.More(); {
		var pkg struct {
			Dir                                           string
			Module                                        *module
			GoFiles, CgoFiles, IgnoredGoFiles, EmbedFiles []string
		}
		if err := decoder.Decode(&pkg); err != nil {
			return nil, err
		}
		if pkg.Module == nil || cmp.Or(pkg.Module.Replace, pkg.Module).Version != "" {
			continue
		}
		inputs = append(inputs, pkg.Module.GoMod)
		for _, name := range slices.Concat(pkg.GoFiles, pkg.CgoFiles, pkg.IgnoredGoFiles, pkg.EmbedFiles) {
			name = filepath.Join(pkg.Dir, name)
			inputs = append(inputs, name, filepath.Dir(name))
		}
	}
	return inputs, nil
}

// build replaces the executable and returns its hash. After an error, the previous executable remains.
func (b *goBuilder) build(ctx context.Context) (hash [sha256.Size]byte, err error) {
	// Debug information would double the time to link, and a commit must not change the executable.
	if _, err := b.command(ctx, "go", "build", "-ldflags=-w", "-buildvcs=false", "-o", b.executable, "."); err != nil {
		return hash, err
	}
	data, err := os.ReadFile(b.executable)
	if bytes.HasPrefix(data, []byte("!<arch>\n")) {
		err = fmt.Errorf("%s is not a main package", b.dir)
	}
	return sha256.Sum256(data), err
}

// updateTypes regenerates the TypeScript declarations that the program's types command has written.
func (b *goBuilder) updateTypes(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for _, name := range ListFiles(b.dir) {
		if filepath.Ext(name) != ".ts" {
			continue
		}
		// The client library has the same header.
		if text, _ := os.ReadFile(name); bytes.HasPrefix(text, []byte(typescript.Header)) && filepath.Base(name) != "client.ts" {
			_, failure := b.command(ctx, b.executable, "types", "--output", name, "--client", filepath.Join(".holdfast", "client"))
			err = errors.Join(err, failure)
		}
	}
	return err
}

// command runs a program in b.dir and returns its output. An error consists of the program's messages.
func (b *goBuilder) command(ctx context.Context, name string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	c := exec.CommandContext(ctx, name, args...)
	c.Dir, c.Stderr, c.WaitDelay = b.dir, &stderr, time.Second
	out, err := c.Output()
	if err != nil && stderr.Len() > 0 {
		err = errors.New(strings.TrimSpace(stderr.String()))
	}
	return out, err
}
