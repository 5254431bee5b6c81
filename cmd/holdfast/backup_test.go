package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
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
