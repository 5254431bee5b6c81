package project

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// writeFiles creates a temporary directory with the given files.
func writeFiles(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

const tomlFile = `# the project
name = "quiz"
main = "src/index.js"
compatibility_date = "2026-03-01"
compatibility_flags = ["no_rpc", "something_else"]

[vars]
LEVEL = "easy"
LIMITS = { players = 8 }

[[durable_objects.bindings]]
name = "QUIZ"
class_name = "Quiz"

[[durable_objects.bindings]]
name = "COUNTER"
class_name = "Counter"
script_name = "holdfast:native"

[[migrations]]
tag = "v1"
new_classes = ["Quiz"]

[env.staging.vars]
LEVEL = "hard"
`

const jsonFile = `{
  // the project
  "name": "quiz",
  "main": "src/index.js",
  "compatibility_date": "2026-03-01",
  "compatibility_flags": ["no_rpc", "something_else"],
  "vars": { "LEVEL": "easy", "LIMITS": { "players": 8 } },
  "durable_objects": { "bindings": [
    { "name": "QUIZ", "class_name": "Quiz" },
    { "name": "COUNTER", "class_name": "Counter", "script_name": "holdfast:native" },
  ] },
  "migrations": [{ "tag": "v1", "new_classes": ["Quiz"] }],
  "env": { "staging": { "vars": { "LEVEL": "hard" } } },
}
`

func TestTOMLAndJSONAreEquivalent(t *testing.T) {
	var bundles []*bundle.Bundle
	for name, text := range map[string]string{"wrangler.toml": tomlFile, "wrangler.jsonc": jsonFile} {
		dir := writeFiles(t, map[string]string{name: text, "src/index.js": "export class Quiz {}"})
		p, err := Read(dir, Options{})
		if err != nil {
			t.Fatal(err)
		}
		if want := []string{"compatibility flag something_else has no effect here"}; !slices.Equal(p.Warnings(), want) {
			t.Errorf("%s: Warnings() = %q, want %q", name, p.Warnings(), want)
		}
		built, err := p.Build(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		bundles = append(bundles, built.Bundle)
	}
	if !reflect.DeepEqual(bundles[0], bundles[1]) {
		t.Errorf("TOML and JSON give different bundles: %+v and %+v", bundles[0], bundles[1])
	}
	b := bundles[0]
	if want := []string{"assets_navigation_prefers_asset_serving", "delete_all_deletes_alarm"}; !slices.Equal(b.Flags, want) {
		t.Errorf("flags = %v, want %v", b.Flags, want)
	}
	if want := []string{"Quiz"}; !slices.Equal(b.Classes(), want) {
		t.Errorf("classes = %v, want %v", b.Classes(), want)
	}
	if string(b.Vars["LEVEL"]) != `"easy"` || string(b.Vars["LIMITS"]) != `{"players":8}` {
		t.Errorf("vars = %s", b.Vars)
	}
}

func TestEnvironment(t *testing.T) {
	dir := writeFiles(t, map[string]string{"wrangler.toml": tomlFile, "src/index.js": ""})
	p, err := Read(dir, Options{Environment: "staging"})
	if err != nil {
		t.Fatal(err)
	}
	// Vars and bindings are not inherited from the top level.
	if p.Name() != "quiz-staging" || string(p.vars["LEVEL"]) != `"hard"` || len(p.vars) != 1 || len(p.settings.DurableObjects.Bindings) != 0 {
		t.Errorf("staging is %s with vars %s and bindings %v", p.Name(), p.vars, p.settings.DurableObjects.Bindings)
	}
	if _, err := Read(dir, Options{Environment: "live"}); err == nil || !strings.Contains(err.Error(), "it has staging") {
		t.Errorf("Read() of an unknown environment = %v, want a list of environments", err)
	}
}

func TestConfigErrorsHaveLineNumbers(t *testing.T) {
	for want, text := range map[string]string{
		"wrangler.toml: main: is missing":                                  "name = 'a'\ncompatibility_date = '2026-01-01'\n",
		"wrangler.toml:2: name: got number, want string":                   "\nname = 7\n",
		"wrangler.toml:3:":                                                 "name = 'a'\n\nx = = 1\n",
		"wrangler.toml:4: migrations.0.tag: is missing":                    "name='a'\nmain='a.js'\ncompatibility_date='2026-01-01'\n[[migrations]]\nnew_classes=['A']\n",
		"wrangler.toml:3: compatibility_date: \"yesterday\" is not a date": "name='a'\nmain='a.js'\ncompatibility_date='yesterday'\n",
	} {
		_, err := Read(writeFiles(t, map[string]string{"wrangler.toml": text}), Options{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Read() of %q = %v, want %q", text, err, want)
		}
	}
	if _, err := Read(t.TempDir(), Options{}); err == nil || !strings.Contains(err.Error(), "is not a Wrangler project") {
		t.Errorf("Read() of an empty directory = %v", err)
	}
}

const baseConfig = "name = 'a'\nmain = 'src/index.ts'\ncompatibility_date = '2026-12-01'\n"

func TestBuild(t *testing.T) {
	dir := writeFiles(t, map[string]string{
		"wrangler.toml": baseConfig + "[define]\nLEVEL = '\"hard\"'\n[build]\ncommand = 'echo \"export const made: number = 7;\" > made.ts'\ncwd = 'src'\n",
		"src/index.ts": `import { DurableObject } from "cloudflare:workers";
import { readFileSync } from "node:fs";
import rules from "./rules.txt";
import { made } from "./made";
export class Quiz extends DurableObject { level: string = LEVEL; rules() { return rules + made } ; file() { return readFileSync("x") } }
`,
		"src/rules.txt": "be fair",
		".dev.vars":     "SECRET='only here'\n",
	})
	p, err := Read(dir, Options{Development: true})
	if err != nil {
		t.Fatal(err)
	}
	built, err := p.Build(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	modules := make(map[string]string)
	for _, m := range built.Bundle.Modules {
		modules[string(m.Kind)] = string(m.Body)
	}
	if modules["text"] != "be fair" || len(modules) != 2 {
		t.Errorf("modules = %q, want one JavaScript and one text module", slices.Collect(maps.Keys(modules)))
	}
	for _, want := range []string{`"hard"`, `from "cloudflare:workers"`, "is not available in Holdfast", "made = 7"} {
		if !strings.Contains(modules["js"], want) {
			t.Errorf("output\n%s\ndoes not contain %q", modules["js"], want)
		}
	}
	if want := "src/index.ts imports node:fs, which Holdfast does not support: its first use will throw"; !slices.Contains(built.Warnings, want) {
		t.Errorf("warnings = %q, want %q", built.Warnings, want)
	}
	for _, name := range []string{"wrangler.toml", ".dev.vars", "src/index.ts", "src/made.ts", "src/rules.txt"} {
		if !slices.Contains(built.Files, filepath.Join(dir, name)) {
			t.Errorf("files = %q, want %s among them", built.Files, name)
		}
	}
	if string(built.Bundle.Vars["SECRET"]) != `"only here"` || !strings.Contains(string(built.Bundle.SourceMap), "src/index.ts") {
		t.Errorf("vars = %s, source map = %s", built.Bundle.Vars, built.Bundle.SourceMap)
	}
	if p, err = Read(dir, Options{}); err != nil || len(p.vars) != 0 {
		t.Errorf("production vars = %s, %v, want none from .dev.vars", p.vars, err)
	}
}

func TestBuildErrorShowsSource(t *testing.T) {
	p, err := Read(writeFiles(t, map[string]string{"wrangler.toml": baseConfig, "src/index.ts": "export class Quiz {\n  level = ;\n}"}), Options{})
	if err != nil {
		t.Fatal(err)
	}
	_, err = p.Build(t.Context())
	if failed, ok := errors.AsType[*BuildError](err); !ok || !strings.Contains(failed.Text, "src/index.ts:2:10") || !strings.Contains(failed.Text, "level = ;") {
		t.Errorf("Build() = %v, want the offending line", err)
	}
}

func TestBuildErrors(t *testing.T) {
	for want, files := range map[string]map[string]string{
		`Could not resolve "left"`: {"wrangler.toml": baseConfig, "src/index.ts": "import 'left'"},
		"exit status 3":            {"wrangler.toml": baseConfig + "[build]\ncommand = 'exit 3'\n", "src/index.ts": ""},
	} {
		p, err := Read(writeFiles(t, files), Options{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.Build(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Build() = %v, want %q", err, want)
		}
	}
}

func TestNoBundle(t *testing.T) {
	dir := writeFiles(t, map[string]string{
		"wrangler.toml":          "name = 'a'\nmain = 'dist/index.js'\ncompatibility_date = '2026-12-01'\nno_bundle = true\n",
		"dist/index.js":          "import './lib/a.js'",
		"dist/lib/a.js":          "",
		"dist/page.html":         "<p>",
		"dist/notes.md":          "",
		"dist/node_modules/x.js": "",
	})
	p, err := Read(dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	built, err := p.Build(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, m := range built.Bundle.Modules {
		names = append(names, m.Name+" "+string(m.Kind))
	}
	if want := []string{"index.js js", "lib/a.js js", "page.html text"}; !slices.Equal(names, want) || built.Bundle.Main != "index.js" {
		t.Errorf("modules = %q with main %s, want %q", names, built.Bundle.Main, want)
	}
}

func TestNodeModules(t *testing.T) {
	dir := writeFiles(t, map[string]string{"wrangler.toml": tomlFile, "src/index.js": `
import { AsyncLocalStorage } from "node:async_hooks"
import { channel } from "node:diagnostics_channel"
import { readFile } from "node:fs"
export class Quiz { async fetch() { await channel("x").publish(new AsyncLocalStorage()) } }`})
	p, err := Read(dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	built, err := p.Build(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if body := string(built.Bundle.Modules[0].Body); !strings.Contains(body, "async fetch(") {
		t.Errorf("the async method was transformed:\n%s", body)
	}
	if len(built.Warnings) != 1 || !strings.Contains(built.Warnings[0], "imports node:fs") {
		t.Errorf("warnings = %q, want one about node:fs", built.Warnings)
	}
}

func TestLint(t *testing.T) {
	got := lint(&bundle.Bundle{Modules: []bundle.Module{
		{Name: "a.js", Kind: bundle.ModuleJS, Body: []byte("new WebSocketPair()\nnew HTMLRewriter()")},
		{Name: "page.html", Kind: bundle.ModuleText, Body: []byte("new WebSocket(url)")},
	}})
	if len(got) != 1 || !strings.HasPrefix(got[0], "a.js:2 mentions new HTMLRewriter,") {
		t.Errorf("lint = %q, want one warning about line 2", got)
	}
}
