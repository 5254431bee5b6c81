package javascript

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/internal/deployments"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/objects"
	"github.com/holdfast-dev/holdfast/objects/js/project"
)

// startWithBundleFile starts a node with --script, and returns the error of attaching the script.
func startWithBundleFile(t *testing.T, dir string, files ...string) (node *holdfast.Node, stop func(), err error) {
	t.Helper()
	e := Extend(cmd.Program{}, cmd.IOStreams{})
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	e.AddFlags(flags)
	for _, file := range files {
		if err := flags.Parse([]string{"--script", file}); err != nil {
			t.Fatal(err)
		}
	}
	config := holdfast.Config{
		Dir: filepath.Join(dir, "node"), Classes: objects.Classes(), HTTPAddr: "127.0.0.1:0", Shards: 4, Log: slog.New(slog.DiscardHandler),
	}
	script, err := e.Configure(&config)
	if err != nil {
		t.Fatal(err)
	}
	if node, err = holdfast.Start(t.Context(), config); err != nil {
		script.Close()
		t.Fatal(err)
	}
	return node, func() { node.Close(); script.Close() }, script.Attach(t.Context(), node)
}

func TestRestartWithEditedMigrationIsRejected(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts a node")
	}
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "clicks.bundle")
	const applied = "[[migrations]]\ntag = 'v1'\nnew_classes = ['Counter']\n"
	for _, step := range []struct {
		class, migrations, count string
		want                     error
	}{
		{"Counter", applied, "1", nil},
		{"Tally", strings.ReplaceAll(applied, "Counter", "Tally"), "", deployments.ErrOrphanedObjects},
		{"Tally", applied + "[[migrations]]\ntag = 'v2'\nrenamed_classes = [{ from = 'Counter', to = 'Tally' }]\n", "2", nil},
		{"Counter", applied, "3", nil}, // a rollback
	} {
		writeProject(t, dir, strings.ReplaceAll(counterSource(""), "Counter", step.class))
		writeTestFile(t, filepath.Join(dir, "wrangler.toml"), strings.ReplaceAll(wranglerFile, "Counter", step.class)+step.migrations)
		if err := build(t.Context(), io.Discard, dir, file, project.Options{}); err != nil {
			t.Fatal(err)
		}
		node, stop, err := startWithBundleFile(t, dir, file)
		if !errors.Is(err, step.want) {
			t.Errorf("start with %q = %v, want %v", step.migrations, err, step.want)
		} else if err == nil {
			if got := get(t, "http://"+node.HTTPAddr().String()+"/?id=a"); got != step.count {
				t.Errorf("count with %q = %q, want %s", step.migrations, got, step.count)
			}
			for metadata, changed := (*internalnode.Node)(node).Cluster().Metadata(); len(metadata) == 0; metadata, changed = (*internalnode.Node)(node).Cluster().Metadata() {
				<-changed // the node records its migrations in the background
			}
		}
		stop()
	}
}

// As in a deployment, the order of the projects must not decide which of them clients reach.
func TestBundleFilesCannotBothGetAllRequests(t *testing.T) {
	for config, want := range map[string]string{"": "Project api already gets all requests", "workers_dev = false": "site"} {
		var files []string
		for _, p := range [][2]string{{"api", config}, {"site", ""}} {
			dir := t.TempDir()
			writeProject(t, dir, `export default { fetch: () => new Response("`+p[0]+`") }`)
			writeConfig(t, dir, "name = '"+p[0]+"'\nmain = 'index.js'\n"+p[1])
			files = append(files, filepath.Join(dir, "bundle"))
			if err := build(t.Context(), io.Discard, dir, files[len(files)-1], project.Options{}); err != nil {
				t.Fatal(err)
			}
		}
		node, stop, err := startWithBundleFile(t, t.TempDir(), files...)
		got := fmt.Sprint(err)
		if err == nil {
			got = get(t, "http://"+node.HTTPAddr().String())
		}
		stop()
		if !strings.HasPrefix(got, want) {
			t.Errorf("with %q in api, got %q, want %q", config, got, want)
		}
	}
}

func TestNodeReloadsBundleFile(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "clicks.bundle")
	write := func(word string) {
		writeProject(t, dir, counterSource(word))
		if err := build(t.Context(), io.Discard, dir, file, project.Options{}); err != nil {
			t.Fatal(err)
		}
	}
	write("first ")
	node, stop, err := startWithBundleFile(t, dir, file)
	defer stop()
	if err != nil {
		t.Fatal(err)
	}
	address := "http://" + node.HTTPAddr().String()
	if got := get(t, address+"/?id=a"); got != "first 1" {
		t.Errorf("the first response is %q", got)
	}
	write("second ")
	awaitPrefix(t, address+"/?id=a", "second ")
}

func TestConfigureRejectsInvalidFlags(t *testing.T) {
	for want, args := range map[string][]string{
		"no such file":           {"--script", filepath.Join(t.TempDir(), "nothing")},
		"want a network such as": {"--script", "x", "--js-fetch-allow", "localhost"},
		"holdfast build":         {"--script", "doc.go"},
	} {
		e := Extend(cmd.Program{}, cmd.IOStreams{})
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		e.AddFlags(flags)
		if err := flags.Parse(args); err != nil {
			t.Fatal(err)
		}
		if _, err := e.Configure(&holdfast.Config{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Configure with %q = %v, want %q", args, err, want)
		}
	}
}

func TestBuildRejectsUnloadableBundle(t *testing.T) {
	dir := t.TempDir()
	writeProject(t, dir, "throw new Error('not today')")
	file := filepath.Join(dir, "x.bundle")
	err := build(t.Context(), io.Discard, dir, file, project.Options{})
	if err == nil || !strings.Contains(err.Error(), "not today") {
		t.Errorf("build = %v, want the module's exception", err)
	}
	if _, err := deployments.StatFile(file); err == nil {
		t.Error("build has written a bundle that does not load")
	}
}
