package javascript

import (
	"io"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/internal/deployments"
	"github.com/holdfast-dev/holdfast/objects"
	"github.com/holdfast-dev/holdfast/objects/js/project"
)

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
	e := Extend(cmd.Program{}, cmd.IOStreams{})
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	e.AddFlags(flags)
	if err := flags.Parse([]string{"--script", file}); err != nil {
		t.Fatal(err)
	}
	config := holdfast.Config{
		Dir: filepath.Join(dir, "node"), Classes: objects.Classes(), HTTPAddr: "127.0.0.1:0", Shards: 4, Log: slog.New(slog.DiscardHandler),
	}
	script, err := e.Configure(&config)
	if err != nil {
		t.Fatal(err)
	}
	defer script.Close()
	node, err := holdfast.Start(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	if err := script.Attach(t.Context(), node); err != nil {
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
