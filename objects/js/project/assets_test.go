package project

import (
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

func TestAssets(t *testing.T) {
	dir := writeFiles(t, map[string]string{
		"wrangler.toml": `name = "page"
main = "index.js"
compatibility_date = "2026-03-01"
assets = { directory = "./public", binding = "FILES", run_worker_first = true }`,
		"index.js":                `import text from "./public/index.html?raw"; export default { fetch: () => new Response(text) }`,
		"public/index.html":       "<p>",
		"public/app/main.js":      "1",
		"public/notes/secret.txt": "x",
		"public/.assetsignore":    "# not for the public\nnotes/\n*.map\n",
		"public/app/main.js.map":  "{}",
		"public/_headers":         "/*",
	})
	p, err := Read(dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	built, err := p.Build(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	a := built.Bundle.Assets
	var got []string
	for _, f := range a.Files {
		got = append(got, f.Path+" "+f.Type+" "+string(f.Body))
	}
	if want := []string{"/app/main.js text/javascript; charset=utf-8 1", "/index.html text/html; charset=utf-8 <p>"}; !slices.Equal(got, want) {
		t.Errorf("the static files are %q, want %q", got, want)
	}
	if a.Binding != "FILES" || a.HTML != bundle.HTMLAutoSlash || !slices.Equal(a.WorkerFirst, []string{"/*"}) {
		t.Errorf("assets = %+v", a)
	}
	if len(built.Warnings) != 1 || !strings.Contains(built.Warnings[0], "_headers has no effect") {
		t.Errorf("warnings = %q", built.Warnings)
	}
	if len(built.Bundle.Modules) != 2 || !strings.HasSuffix(built.Bundle.Modules[0].Name, "index.html") {
		t.Errorf("got %d modules, want the main module and index.html", len(built.Bundle.Modules))
	}
}

// Some projects name the main module on the command line only.
func TestFindRoot(t *testing.T) {
	dir := writeFiles(t, map[string]string{"wrangler.toml": `name = "x"`, "src/index.js": "export default {}"})
	at, main := FindRoot(dir + "/src/index.js")
	if at != dir || main != "src/index.js" {
		t.Errorf("FindRoot() = %s, %s", at, main)
	}
	if _, err := Read(dir, Options{Main: main}); err != nil {
		t.Errorf("Read() with a main module = %v", err)
	}
}

// Vite generates a configuration file that has an empty entry for every possible key.
func TestGeneratedConfig(t *testing.T) {
	dir := writeFiles(t, map[string]string{
		"wrangler.toml":                `name = "page"`,
		".wrangler/deploy/config.json": `{"configPath":"../../dist/page/wrangler.json"}`,
		"dist/page/index.js":           "export default {}",
		"dist/client/index.html":       "<p>",
		"dist/page/wrangler.json": `{"configPath":"/x","topLevelName":"page","definedEnvironments":[],"name":"page","main":"index.js","compatibility_date":"2026-03-01",
			"no_bundle":true,"rules":[{"type":"ESModule","globs":["**/*.js"]}],"assets":{"directory":"../client"},"triggers":{},"something_new":[],
			"routes":[{"pattern":"example.com","custom_domain":true}],
			"queues":{"producers":[],"consumers":[]},"logfwdr":{"bindings":[]}}`,
	})
	p, err := Read(dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	built, err := p.Build(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if b := built.Bundle; !slices.Equal(b.Routes, []string{"example.com"}) {
		t.Errorf("routes = %q", b.Routes)
	}
	if b := built.Bundle; b.Main != "index.js" || len(b.Assets.Files) != 1 || b.Assets.Files[0].Path != "/index.html" {
		t.Errorf("bundle has main %s and %d static files", b.Main, len(b.Assets.Files))
	}
}
