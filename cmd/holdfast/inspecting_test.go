package main

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/doctest"
)

// The commands of the guide to inspecting objects run in a shell and print what the guide shows.
func TestInspectingGuide(t *testing.T) {
	t.Parallel()
	const page = "../../docs/operations/inspecting.md"
	g := newGuideShell(t, `\d{8}T\d{6}Z-\w+|\d{4}-\d\d-\d\dT[\d:]+Z|(\d+ +)?[0-9a-f]{64}|shard \d+|\d+\.\d|(not )?in memory`)
	writeGuideProject(t, page, filepath.Join(g.dir, "game"))
	for _, step := range guideSteps(t, page) {
		switch {
		case strings.HasPrefix(step, "holdfast top"): // on a slow machine, the guide's own requests may be too long ago
			await(t, step, func() error {
				for range 20 {
					get(t, g.client, g.node.url+"/ann")
				}
				return g.try(step)
			})
		case strings.HasPrefix(step, "holdfast restore"):
			g.run("sleep 1")
			g.run("AFTER=$(date -u +%FT%TZ)")
			g.run(`holdfast restore object backups game/Player ann --at "$AFTER" 2>&1 | grep -o 'no data in backup'` + "\nno data in backup")
			fallthrough
		default:
			g.run(step)
		}
	}
	g.run("grep -c shield ann-keys.json\n1")
	if _, err := tryHTTP(t.Context(), g.client, http.MethodPost, g.node.url+"/bob?buy=castle", ""); err == nil {
		t.Error("buying a castle has succeeded, want an exception")
	}
	g.run("holdfast objects show game/Player bob | grep -o 'RangeError: not enough gold'\nRangeError: not enough gold")
}

// writeGuideProject creates the Wrangler project that a page shows.
func writeGuideProject(t *testing.T, page, project string) {
	t.Helper()
	if err := os.Mkdir(project, 0o700); err != nil {
		t.Fatal(err)
	}
	for file, language := range map[string]string{"wrangler.toml": "toml", "index.js": "js"} {
		if err := os.WriteFile(filepath.Join(project, file), []byte(doctest.Blocks(t, page, language)[0]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDurableCallsGuide(t *testing.T) {
	t.Parallel()
	const page = "../../docs/guides/durable-calls.md"
	g := newGuideShell(t, `[0-9a-f]{64}`)
	writeGuideProject(t, page, filepath.Join(g.dir, "bank"))
	for _, step := range guideSteps(t, page) {
		if strings.Contains(step, "objects dump") {
			await(t, step, func() error { return g.try(step) })
		} else {
			g.run(step)
		}
	}
}
