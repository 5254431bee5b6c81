package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The commands of the backup guide run in a shell and print what the guide shows.
func TestBackupGuide(t *testing.T) {
	g := newGuideShell(t, `\d{8}T\d{6}Z-\w+|\d{4}-\d\d-\d\dT[\d:]+Z|[\d.]+ KiB`)
	for _, step := range guideSteps(t, "../../docs/operations/backup.md") {
		g.run(step)
	}
	dir, shell := g.dir, g.shell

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

// restorableUntil returns the time that the status command reports, or zero.
func restorableUntil(t *testing.T, node *nodeProcess) time.Time {
	t.Helper()
	var status struct {
		Backup struct {
			Until time.Time `json:"restorable_until"`
		} `json:"backup"`
	}
	_, out, errs := command(t, nil, "status", "-o", "json", "--admin", node.adminURL)
	if err := json.Unmarshal([]byte(out), &status); err != nil {
		t.Fatalf("status: %v: %s", err, errs)
	}
	return status.Backup.Until
}

func TestStatusNamesNodeWithoutBackup(t *testing.T) {
	location := t.TempDir()
	c := prepareProcesses(t, 3, "--shards", "8", "--backup-to", location, "--backup-rpo", "1s")
	c.startAll(t)
	await(t, "a backup", func() error {
		if until := restorableUntil(t, c.nodes[0]); time.Since(until) > 3*time.Second {
			return fmt.Errorf("it is restorable until %v", until)
		}
		return nil
	})
	if code, _, errs := command(t, nil, "backup", "verify", location, "--max-age", "1m"); code != 0 {
		t.Errorf("verify of a current backup exits with %d: %s", code, errs)
	}
	c.nodes[2].stop(t, syscall.SIGTERM)
	c.args[2] = append(c.args[2], "--backup-to=", "--builtin-classes=Counter")
	c.start(t, 2)
	await(t, "the problem", func() error {
		const want = `node node-3: the setting "backup-to" differs from that of node-1, node-2`
		if _, out, _ := command(t, nil, "status", "--admin", c.nodes[0].adminURL); !strings.Contains(out, want) ||
			!strings.Contains(out, `"builtin-classes" differs`) {
			return errors.New(out)
		}
		if code, out, errs := command(t, nil, "backup", "verify", location, "--max-age", "5s"); code != 1 || !strings.Contains(errs, "older than 5s") {
			return errors.New(out + errs)
		}
		return nil
	})
}

// Opening a named pipe blocks like a system call on a hung network file system.
func TestHungLocationDoesNotBlockShutdown(t *testing.T) {
	location := t.TempDir()
	node := startProcess(t, t.TempDir(), "--shards", "2", "--backup-to", location, "--backup-rpo", "1s")
	var dirs []string
	await(t, "a backup", func() error {
		if dirs, _ = filepath.Glob(location + "/*/positions"); restorableUntil(t, node).IsZero() {
			return errors.New("there is none")
		}
		return nil
	})
	if err := syscall.Mkfifo(dirs[0]+"/hung.json", 0o600); err != nil {
		t.Fatal(err)
	}
	await(t, "the check to hang", func() error {
		if until := restorableUntil(t, node); time.Since(until) < 4*time.Second {
			return fmt.Errorf("it is restorable until %v", until)
		}
		return nil
	})
	defer time.AfterFunc(time.Minute, func() { node.Cmd.Process.Kill() }).Stop()
	if code := node.stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("the node exits with %d, want 0", code)
	}
}
