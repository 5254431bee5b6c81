package project

import (
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// mustBuild builds a project, and returns the result with the warnings of the configuration.
func mustBuild(t *testing.T, files map[string]string, options Options) *BuildResult {
	t.Helper()
	p, err := Read(writeFiles(t, files), options)
	if err != nil {
		t.Fatal(err)
	}
	built, err := p.Build(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	built.Warnings = append(built.Warnings, p.Warnings()...)
	return built
}

func mentions(messages []string, text string) bool {
	return slices.ContainsFunc(messages, func(m string) bool { return strings.Contains(m, text) })
}

func moduleText(b *bundle.Bundle, name string) string {
	for _, m := range b.Modules {
		if m.Name == name {
			return string(m.Body)
		}
	}
	return ""
}

func TestUnsupportedSettings(t *testing.T) {
	const environments = "ai = { binding = 'AI' }\n[env.live.queues]\nproducers = [{ binding = 'JOBS' }]\n[env.test]\n"
	for _, tc := range []struct {
		config, source, environment string
		warning                     string // the only one, if any
		unsupported                 bool
	}{
		{config: "[durable_object]", warning: "toml:4: durable_object: unknown key; did you mean durable_objects?", unsupported: true},
		{config: "[limits]\ncpu = 1", warning: "toml:5: limits.cpu: unknown key; did you mean cpu_ms?", unsupported: true},
		{config: "[[workflows]]\nname = 'f'\nbinding = 'FLOW'", warning: "using env.FLOW will throw; use a durable", unsupported: true},
		{config: "[[unsafe.bindings]]\nname = 'LIMIT'", warning: "using env.LIMIT will throw", unsupported: true},
		{config: "[text_blobs]\nPAGE = 'a.html'", warning: "using env.PAGE will throw", unsupported: true},
		{config: "[[containers]]\nname = 'a'", warning: "containers: not supported by Holdfast; run", unsupported: true},
		{source: "import m from './m.wasm'; m()", warning: "src/index.ts imports ./m.wasm, which Holdfast does not", unsupported: true},
		{config: "type = 'javascript'", warning: "toml:4: type: is obsolete"},
		{config: "[build.upload]\nformat = 'modules'", warning: "build.upload: is obsolete"},
		{config: "r2_buckets = []"},
		{config: "compatibility_flags = ['nodejs_compat_v2']", source: "process.version"},
		{config: environments, warning: "toml:4: ai: not supported by Holdfast, using env.AI will", unsupported: true},
		{config: environments, environment: "live", warning: "toml:5: env.live.queues: not supported by Holdfast, using env.JOBS", unsupported: true},
		{config: environments, environment: "test"},
	} {
		files := map[string]string{"wrangler.toml": baseConfig + tc.config, "src/index.ts": tc.source}
		built := mustBuild(t, files, Options{Environment: tc.environment})
		if len(built.Warnings) != min(len(tc.warning), 1) || tc.warning != "" && !mentions(built.Warnings, tc.warning) {
			t.Errorf("%+v: warnings = %q", tc, built.Warnings)
		}
		if got := len(built.Unsupported) > 0; got != tc.unsupported {
			t.Errorf("%+v: Unsupported = %q", tc, built.Unsupported)
		}
	}
}

func TestPlaceholdersWithoutBundling(t *testing.T) {
	files := map[string]string{"wrangler.json": `{"name":"a","main":"a.js","no_bundle":true,"ai":{"binding":"AI"}}`, "a.js": "export default {}"}
	b := mustBuild(t, files, Options{}).Bundle
	if got, want := moduleText(b, "a.js"), `import "`+placeholdersModule+`";export default {}`; got != want {
		t.Errorf("the main module is %q, want %q", got, want)
	}
	if got := moduleText(b, placeholdersModule); !strings.Contains(got, `env["AI"]`) {
		t.Errorf("the placeholders are %q, want one for AI", got)
	}
}

func TestMissingAssetsFailOutsideDevelopment(t *testing.T) {
	p, err := Read(writeFiles(t, map[string]string{"wrangler.toml": baseConfig + "assets.directory = 'dist'", "src/index.ts": ""}), Options{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.Build(t.Context()); err == nil || !strings.Contains(err.Error(), "assets.directory") {
		t.Errorf("Build() = %v, want an error about assets.directory", err)
	}
}
