package main

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/doctest"
)

// guideShell runs the commands of a guide with the real binary, in a temporary directory.
type guideShell struct {
	t           *testing.T
	dir         string
	client      *http.Client
	environment []string
	varying     *regexp.Regexp // matches the output that differs between runs
	node        *nodeProcess   // the last one that was started
}

func newGuideShell(t *testing.T, varying string) *guideShell {
	t.Helper()
	if testing.Short() {
		t.Skip("starts real processes")
	}
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	return &guideShell{
		t: t, dir: t.TempDir(), client: newClient(t, nil), varying: regexp.MustCompile(varying),
		environment: append(os.Environ(), "PATH="+filepath.Dir(path)+":"+os.Getenv("PATH")),
	}
}

// guideSteps returns the commands in the console blocks of a page, each followed by its output.
func guideSteps(t *testing.T, page string) []string {
	t.Helper()
	steps := strings.Split("\n"+strings.Join(doctest.Blocks(t, page, "console"), ""), "\n$ ")[1:]
	if len(steps) < 5 {
		t.Fatalf("%s has %d commands", page, len(steps))
	}
	return steps
}

func (g *guideShell) shell(line string, variables ...string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", line)
	cmd.Dir, cmd.Env = g.dir, slices.Concat(g.environment, variables)
	return cmd
}

// run runs a step and checks its output.
func (g *guideShell) run(step string) {
	t := g.t
	t.Helper()
	line, _, _ := strings.Cut(step, "\n")
	switch assigned := regexp.MustCompile(`^(\w+)=\$\((.*)\)$`).FindStringSubmatch(line); {
	case assigned != nil:
		value, err := g.shell(assigned[2]).Output()
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		g.environment = append(g.environment, assigned[1]+"="+strings.TrimSpace(string(value)))
	case strings.HasSuffix(line, " &"):
		var err error
		serve := g.shell("exec "+strings.TrimSuffix(line, " &"), "HOLDFAST_HTTP=127.0.0.1:0", "HOLDFAST_ADMIN=127.0.0.1:0")
		if g.node, err = runProcess(t, serve); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		g.environment = append(g.environment, "HOLDFAST_ADMIN="+g.node.adminURL)
	case line == "kill %1":
		g.node.stop(t, syscall.SIGTERM)
	case strings.HasPrefix(line, "curl "):
		doctest.Check(t, g.client, strings.NewReplacer("http://127.0.0.1:8080", g.node.url), step)
	default:
		await(t, line, func() error { // a command fails until the backup has caught up
			err := g.try(step)
			if errors.Is(err, errOtherOutput) {
				t.Error(err)
				return nil
			}
			return err
		})
	}
}

var errOtherOutput = errors.New("the output differs from the guide")

// try runs the command of a step once.
func (g *guideShell) try(step string) error {
	line, want, _ := strings.Cut(step, "\n")
	cmd, stderr := g.shell(line), new(bytes.Buffer)
	cmd.Stderr = stderr
	got, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("%w: %s", err, stderr)
	}
	words := func(text string) []string { return strings.Fields(g.varying.ReplaceAllString(text, "")) }
	if !slices.Equal(words(string(got)), words(want)) {
		return fmt.Errorf("%w: %s prints\n%s\nthe guide has\n%s", errOtherOutput, line, got, want)
	}
	return nil
}
