package main

import (
	"bytes"
	"fmt"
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

// The commands of the backup guide run in a shell and print what the guide shows.
func TestBackupGuide(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real processes")
	}
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	dir, client := t.TempDir(), newClient(t, nil)
	environment := append(os.Environ(), "PATH="+filepath.Dir(path)+":"+os.Getenv("PATH"))
	shell := func(line string, variables ...string) *exec.Cmd {
		cmd := exec.Command("sh", "-c", line)
		cmd.Dir, cmd.Env = dir, slices.Concat(environment, variables)
		return cmd
	}
	varying := regexp.MustCompile(`\d{8}T\d{6}Z-\w+|\d{4}-\d\d-\d\dT[\d:]+Z|[\d.]+ KiB`)
	assignment := regexp.MustCompile(`^(\w+)=\$\((.*)\)$`)
	var node *nodeProcess
	steps := strings.Split("\n"+strings.Join(doctest.Blocks(t, "../../docs/operations/backup.md", "console"), ""), "\n$ ")[1:]
	for _, step := range steps {
		line, want, _ := strings.Cut(step, "\n")
		switch assigned := assignment.FindStringSubmatch(line); {
		case assigned != nil:
			value, err := shell(assigned[2]).Output()
			if err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			environment = append(environment, assigned[1]+"="+strings.TrimSpace(string(value)))
		case strings.HasSuffix(line, " &"):
			serve := shell("exec "+strings.TrimSuffix(line, " &"), "HOLDFAST_HTTP=127.0.0.1:0", "HOLDFAST_ADMIN=127.0.0.1:0")
			if node, err = runProcess(t, serve); err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			environment = append(environment, "HOLDFAST_ADMIN="+node.adminURL)
		case line == "kill %1":
			node.stop(t, syscall.SIGTERM)
		case strings.HasPrefix(line, "curl "):
			doctest.Check(t, client, strings.NewReplacer("http://127.0.0.1:8080", node.url), step)
		default:
			var got []byte
			await(t, line, func() (err error) { // a command fails until the backup has caught up
				cmd, stderr := shell(line), new(bytes.Buffer)
				cmd.Stderr = stderr
				if got, err = cmd.Output(); err != nil {
					return fmt.Errorf("%w: %s", err, stderr)
				}
				return nil
			})
			if varying.ReplaceAllString(strings.TrimSpace(string(got)), "") != varying.ReplaceAllString(strings.TrimSpace(want), "") {
				t.Errorf("%s prints\n%s\nthe guide has\n%s", line, got, want)
			}
		}
	}
	if len(steps) < 10 {
		t.Fatalf("the guide has %d commands", len(steps))
	}

	// What the guide says is refused changes nothing.
	parts, _ := filepath.Glob(dir + "/manual/*/full/*/shard031-*")
	if len(parts) != 1 || os.Truncate(parts[0], 10) != nil {
		t.Fatalf("cannot truncate the last part of %v", parts)
	}
	damaged := filepath.Base(parts[0])
	for line, want := range map[string]string{
		"holdfast restore cluster backups --identity-file backup.key --data n2 --name n2":       "never overwrites",
		"holdfast restore cluster backups --data n3 --name n3":                                  "add --identity-file",
		"holdfast restore cluster manual --data n3 --name n3":                                   damaged,
		"holdfast serve --restore-from manual --data n4 --http 127.0.0.1:0 --admin 127.0.0.1:0": damaged,
		"holdfast backup verify manual":                                                         damaged,
		"holdfast restore object backups Counter clicks --identity-file backup.key":             "add --replace",
		"holdfast restore object backups Counter typo --identity-file backup.key":               "has no data in backup",
		"holdfast restore object backups Counter clicks --at '' --replace":                      "--at is empty",
		"holdfast restore object backups Counter clicks --at 2001-01-01T00:00:00Z":              "it covers the time from",
		"holdfast backup keygen backup.key":                                                     "exists",
		"holdfast backup list backups | grep scheduled,encrypted && holdfast backup list x":     "no such file",
	} {
		if out, err := shell(line).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s = %v, want a failure with %q:\n%s", line, err, want, out)
		}
	}
	left, _ := filepath.Glob(dir + "/n4/state/*")
	if _, err := os.Stat(dir + "/n3"); err == nil || len(left) > 0 {
		t.Errorf("failed restores left n3 (%v) or the files %v", err, left)
	}
}
