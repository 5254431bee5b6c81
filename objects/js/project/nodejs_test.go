package project

import (
	"strings"
	"testing"
)

func TestPolyfillsComeFromProject(t *testing.T) {
	for _, tc := range []struct{ source, needs string }{
		{`export { EventEmitter } from "node:events"`, "events"},
		{`export default require("events")`, "events"},
		{`export { Buffer } from "node:buffer"`, "buffer"},
		{`export default Buffer.from("a")`, "buffer"},
		{`export default process.env.NAME`, ""},
		{`function unused() { return Buffer }; export default {}`, ""},
		{`export default {}`, ""},
	} {
		files := map[string]string{"wrangler.toml": baseConfig + "compatibility_flags = ['nodejs_compat']", "src/index.ts": tc.source}
		build := func() (*BuildResult, error) {
			p, err := Read(writeFiles(t, files), Options{})
			if err != nil {
				t.Fatal(err)
			}
			return p.Build(t.Context())
		}
		_, err := build()
		if tc.needs == "" && err != nil {
			t.Errorf("%s: Build() without packages = %v", tc.source, err)
		}
		if want := "npm install " + tc.needs; tc.needs != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: Build() without packages = %v, want %q", tc.source, err, want)
		}

		files["node_modules/buffer/index.js"] = `exports.Buffer = "installed buffer"`
		files["node_modules/events/index.js"] = `exports.EventEmitter = "installed events"`
		built, err := build()
		if err != nil {
			t.Fatalf("%s: %v", tc.source, err)
		}
		for _, name := range []string{"buffer", "events"} {
			if got := strings.Contains(string(built.Bundle.Modules[0].Body), "installed "+name); got != (name == tc.needs) {
				t.Errorf("%s: bundle contains package %s = %t", tc.source, name, got)
			}
		}
	}
}
