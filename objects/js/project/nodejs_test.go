package project

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPolyfillsComeFromProject(t *testing.T) {
	for _, tc := range []struct{ source, file, advice string }{
		{`export { EventEmitter } from "node:events"`, "unenv/node/events.js", "npm install unenv@"},
		{`export default require("events")`, "events/index.js", "npm install unenv@"},
		{`export { join } from "path"`, "unenv/node/path.js", "src/index.ts imports node:path, which needs a polyfill"},
		{`export default Buffer.from("a")`, "unenv/runtime/node/buffer/index.js", "the global Buffer needs a polyfill"},
		{`export default Buffer.from("a")`, "buffer/index.js", "the global Buffer needs a polyfill"},
		{`export { Readable } from "node:stream"`, "readable-stream/index.js", "npm install readable-stream"},
	} {
		files := map[string]string{"wrangler.toml": baseConfig, "src/index.ts": tc.source}
		if built := mustBuild(t, files, Options{}); !mentions(built.Warnings, tc.advice) {
			t.Errorf("%s: warnings without packages = %q, want %q", tc.source, built.Warnings, tc.advice)
		}
		files["node_modules/"+tc.file] = `exports.name = "the installed polyfill"`
		built := mustBuild(t, files, Options{})
		if !strings.Contains(moduleText(built.Bundle, mainModule), "the installed polyfill") || mentions(built.Warnings, tc.advice) {
			t.Errorf("%s: the bundle does not use %s; warnings = %q", tc.source, tc.file, built.Warnings)
		}
	}
}

func TestEarlierUnenvIsImported(t *testing.T) {
	built := mustBuild(t, map[string]string{
		"wrangler.toml": baseConfig, "src/index.ts": `export { join } from "node:path"`,
		"node_modules/unenv/package.json":                `{"exports": {"./runtime/*": {"require": "./runtime/*.cjs", "import": "./runtime/*.mjs"}}}`,
		"node_modules/unenv/runtime/node/path/index.cjs": `exports.default = "incomplete"`,
		"node_modules/unenv/runtime/node/path/index.mjs": `export default "the installed polyfill"`,
	}, Options{})
	if !strings.Contains(moduleText(built.Bundle, mainModule), "the installed polyfill") {
		t.Errorf("the bundle lacks the ES module; warnings = %q", built.Warnings)
	}
}

// With pnpm, only the project's direct dependencies are in its node_modules.
func TestPolyfillsComeFromWrangler(t *testing.T) {
	dir := writeFiles(t, map[string]string{
		"wrangler.toml": baseConfig, "src/index.ts": `export { join } from "node:path"`,
		"node_modules/.pnpm/node_modules/wrangler/package.json": "{}",
		"node_modules/.pnpm/node_modules/unenv/node/path.js":    `exports.name = "the installed polyfill"`,
	})
	if err := os.Symlink(".pnpm/node_modules/wrangler", filepath.Join(dir, "node_modules", "wrangler")); err != nil {
		t.Fatal(err)
	}
	p, err := Read(dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	built, err := p.Build(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(moduleText(built.Bundle, mainModule), "the installed polyfill") {
		t.Errorf("the bundle lacks Wrangler's polyfill; warnings = %q", built.Warnings)
	}
}

func TestPackageNamedLikeNodeModule(t *testing.T) {
	for config, want := range map[string]bool{baseConfig: false, baseConfig + "compatibility_flags = ['no_nodejs_compat']\n": true} {
		files := map[string]string{"wrangler.toml": config, "src/index.ts": `import "timers"`, "node_modules/timers/index.js": `f("the package")`}
		if got := strings.Contains(moduleText(mustBuild(t, files, Options{}).Bundle, mainModule), "the package"); got != want {
			t.Errorf("with\n%sthe bundle has the package = %t, want %t", config, got, want)
		}
	}
}
