package javascript

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func writeConfig(t *testing.T, dir, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, "wrangler.toml"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// writeUnsupportedProject writes a project that works until the query of a request names a feature.
func writeUnsupportedProject(t *testing.T, config string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	writeProject(t, dir, `import { WorkflowEntrypoint, env } from "cloudflare:workers"
import { NonRetryableError } from "cloudflare:workflows"
import { readFileSync } from "node:fs"
export class Counter {}
export class Flow extends WorkflowEntrypoint {}
class Fatal extends NonRetryableError {}
const bucket = env.FILES
const features = { "?r2": () => bucket.get("a"), "?fs": () => readFileSync("a"), "?class": () => new Fatal(), "?text": () => "" + env.AI.id }
export default { async fetch(request) {
	try {
		return new Response(await features[new URL(request.url).search]?.() ?? Object.keys(env).filter((name) => "idFromName" in env[name]).join())
	} catch (error) {
		return new Response(error.message)
	}
} }`)
	writeConfig(t, dir, config+"ai = { binding = 'AI' }\nr2_buckets = [{ binding = 'FILES' }]\n"+wranglerFile)
	return dir
}

func TestDevStartsWithUnsupportedFeatures(t *testing.T) {
	address, output := startDev(t, writeUnsupportedProject(t, "routes = ['example.com/*']\nassets = { directory = 'not-built' }\n"))
	expectLine(t, output, "r2_buckets: not supported by Holdfast, using env.FILES will throw")
	expectLine(t, output, "clicks runs")
	for query, want := range map[string]string{
		"":       "COUNTER",
		"?r2":    "env.FILES.get is not available in Holdfast: r2_buckets is not supported; call an object store with fetch.",
		"?fs":    "node:fs.readFileSync is not available in Holdfast",
		"?class": "cloudflare:workflows.NonRetryableError is not available in Holdfast",
		"?text":  "env.AI.id is not available in Holdfast",
	} {
		if got := get(t, address+query); !strings.HasPrefix(got, want) {
			t.Errorf("the response to %q is %q, want %q", query, got, want)
		}
	}
}

func TestDeployRefusesUnsupportedFeatures(t *testing.T) {
	c := startCluster(t, 1)
	dir := writeUnsupportedProject(t, "no_bundle = true\n")
	if code, _, errs := c.holdfast("deploy", dir); code != 1 || !strings.Contains(errs, "--allow-unsupported") {
		t.Errorf("deploy exits with %d and printed %q, want advice about the flag", code, errs)
	}
	c.must("deploy", dir, "--allow-unsupported")
	awaitPrefix(t, c.url(0)+"?r2", "env.FILES.get is not available")
}
