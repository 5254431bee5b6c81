package javascript

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/objects/js"
)

// A deployment reaches all nodes, including one that starts later.
func TestDeploy(t *testing.T) {
	c := startCluster(t, 3)
	dir := t.TempDir()
	writeProject(t, dir, counterSource("first "))
	if out := c.must("deploy", dir, "--message", "the first"); !strings.Contains(out, "clicks runs version ") {
		t.Errorf("deploy printed %q", out)
	}
	for i := range 3 {
		awaitPrefix(t, c.url(i)+"/?id=a", "first ")
	}
	writeProject(t, dir, counterSource("second "))
	c.must("deploy", dir)
	for i := range 3 {
		if n := awaitPrefix(t, c.url(i)+"/?id=a", "second "); len(n) == 1 && n < "4" {
			t.Errorf("node %d responds %s after the second deployment, want at least 4", i+1, n)
		}
	}
	if out := c.must("versions"); strings.Count(out, "since") != 1 || !strings.Contains(out, "the first") {
		t.Errorf("versions printed\n%s", out)
	}
	c.must("rollback")
	awaitPrefix(t, c.url(0)+"/?id=a", "first ")
	c.must("rollback")
	awaitPrefix(t, c.url(0)+"/?id=a", "second ")

	// A failed deployment changes nothing.
	for _, broken := range []struct{ text, want string }{
		{"export default {", "index.js:1:16"},
		{"export default { fetch() {} }\nthrow new Error('not today')", "not today"},
		{"export default { fetch() {} }", "does not export"},
	} {
		writeProject(t, dir, broken.text)
		if code, _, errs := c.holdfast("deploy", dir); code != 1 || !strings.Contains(errs, broken.want) {
			t.Errorf("deploy of %q exits with %d and printed %q, want %q", broken.text, code, errs, broken.want)
		}
	}
	if code, _, errs := c.holdfast("deploy", "../../deploy/examples/typescript"); code != 1 || !strings.Contains(errs, "gets all requests") {
		t.Errorf("deploy of a second project for all requests exits with %d and printed %q", code, errs)
	}
	if got := get(t, c.url(0)+"/?id=c"); got != "second 1" {
		t.Errorf("after deployments that failed the response is %q", got)
	}
	c.stop(2)
	c.start(2)
	if got := get(t, c.url(2)+"/?id=b"); got != "second 1" {
		t.Errorf("a node that was started again responds %q", got)
	}
}

func TestDeployExample(t *testing.T) {
	c := startCluster(t, 1)
	c.must("deploy", "../../deploy/examples/typescript")
	if got := get(t, c.url(0)+"/api/objects/Counter/a/increment"); got != `{"value":1}` {
		t.Errorf("the counter responds %q", got)
	}
}

// secretSource is like counterSource, but its responses begin with the secret TOKEN.
func secretSource(word string) string {
	return strings.Replace(counterSource(word), `return new Response(`, `return new Response((this.env?.TOKEN ?? "none") + " " + `, 1)
}

func TestSecret(t *testing.T) {
	c := startCluster(t, 1)
	dir := t.TempDir()
	writeProject(t, dir, strings.ReplaceAll(secretSource("first "), "constructor(state) {", "constructor(state, env) { this.env = env;"))
	c.must("deploy", dir)
	if got := get(t, c.url(0)+"/?id=a"); got != "none first 1" {
		t.Errorf("without a secret the response is %q", got)
	}
	c.stdin = "hunter2\n"
	if out := c.must("secret", "put", "TOKEN"); strings.Contains(out, "hunter2") {
		t.Errorf("put printed %q", out)
	}
	awaitPrefix(t, c.url(0)+"/?id=a", "hunter2 first ")
	if out := c.must("secret", "list"); out != "TOKEN\n" {
		t.Errorf("list printed %q", out)
	}
	if out := c.must("versions", "--output", "json"); strings.Contains(out, "secrets") {
		t.Errorf("versions printed %s", out)
	}
	c.stop(0)
	c.start(0)
	if got := get(t, c.url(0)+"/?id=b"); got != "hunter2 first 1" {
		t.Errorf("after a restart the response is %q", got)
	}
	writeProject(t, dir, `import { env } from "cloudflare:workers"; if (!env.TOKEN) throw new Error("no token");`+counterSource(""))
	c.must("deploy", dir)
	if code, _, errs := c.holdfast("secret", "delete", "TOKEN"); code == 0 || !strings.Contains(errs, "no token") {
		t.Errorf("deleting a secret without which the script does not load exits with %d: %s", code, errs)
	}
	c.must("rollback")
	c.must("secret", "delete", "TOKEN")
	awaitPrefix(t, c.url(0)+"/?id=a", "none first ")
}

// An object that runs the new version keeps that version when the rollout percentage increases.
func TestDeployPercent(t *testing.T) {
	c := startCluster(t, 1)
	dir := t.TempDir()
	writeProject(t, dir, counterSource("old "))
	c.must("deploy", dir)
	const objects = 100
	// renewed waits until the number of objects on the new version is in [least, most], and returns
	// those objects.
	renewed := func(least, most int) map[int]bool {
		t.Helper()
		for began := time.Now(); ; {
			found := make(map[int]bool)
			for i := range objects {
				if strings.HasPrefix(get(t, c.url(0)+fmt.Sprint("/?id=", i)), "new ") {
					found[i] = true
				}
			}
			if least <= len(found) && len(found) <= most {
				return found
			}
			if time.Since(began) > 20*time.Second {
				t.Fatalf("%d of %d objects run the new version, want %d to %d", len(found), objects, least, most)
			}
		}
	}
	renewed(0, 0)
	writeProject(t, dir, counterSource("new "))
	if out := c.must("deploy", dir, "--percent", "20"); !strings.Contains(out, "20% of clicks run version") {
		t.Errorf("deploy printed %q", out)
	}
	few := renewed(5, 40)
	c.must("deploy", dir, "--percent", "60")
	many := renewed(41, 80)
	for i := range few {
		if !many[i] {
			t.Errorf("object %d went back to the old version as the part of the new one grew", i)
		}
	}
	c.must("rollback")
	renewed(0, 0)
	c.must("deploy", dir)
	renewed(objects, objects)
	// A gradual rollout cannot change classes.
	writeProject(t, dir, counterSource("new ")+"\nexport class Added {}")
	file := wranglerFile + "[[migrations]]\ntag = 'v1'\nnew_classes = ['Added']\n"
	if err := os.WriteFile(filepath.Join(dir, "wrangler.toml"), []byte(file), 0o644); err != nil {
		t.Fatal(err)
	}
	if code, _, errs := c.holdfast("deploy", dir, "--percent", "20"); code != 1 || !strings.Contains(errs, "cannot change classes") {
		t.Errorf("gradual rollout of a new class: %d, %q", code, errs)
	}
}

// An operator can look up an error's stack trace by the error ID that the client received. The
// operator can also fetch the sources of any version.
func TestErrorsAndSources(t *testing.T) {
	c := startCluster(t, 1)
	dir := t.TempDir()
	writeProject(t, dir, `export class Counter {}
export default { fetch() {
	throw new RangeError("too far", { cause: new Error("no road") })
} }`)
	c.must("deploy", dir)
	known := get(t, c.url(0))
	project := "http://" + c.address(0, "--admin") + "/api/v1/projects/clicks"
	var failures []js.UncaughtError
	if err := json.Unmarshal([]byte(get(t, project+"/errors")), &failures); err != nil || len(failures) != 1 {
		t.Fatalf("errors = %v, %v, want one", failures, err)
	}
	f := failures[0]
	if !strings.Contains(known, f.ID) || strings.Contains(known, "too far") {
		t.Errorf("the client received %s, want only the ID %s", known, f.ID)
	}
	// Without a Worker, clients address the class directly.
	writeProject(t, dir, `export class Counter {}; export class Door { fetch(r) { return new Response(new URL(r.url).pathname) } }`)
	file := wranglerFile + "[[migrations]]\ntag = \"v1\"\nnew_classes = [\"Door\"]\n"
	if err := os.WriteFile(filepath.Join(dir, "wrangler.toml"), []byte(file), 0o644); err != nil {
		t.Fatal(err)
	}
	c.must("deploy", dir)
	for _, test := range []struct{ got, want string }{
		{f.Stack, "RangeError: too far\n    at fetch (index.js:3:"},
		{f.Stack, "3 | throw new RangeError"},
		{f.Stack, "\nCaused by: Error: no road"},
		{get(t, project+"/sources"), `"index.js"`},
		{get(t, project+"/source?file=index.js"), "class Door"},
		{get(t, project+"/source?file=index.js&version="+f.Version), "too far"},
		{get(t, project+"/source?file=other.js"), "no_file"},
		{get(t, c.url(0)+"/objects/Door/x/a//b%2Fc"), "/a//b%2Fc"},
	} {
		if !strings.Contains(test.got, test.want) {
			t.Errorf("got %q, want %q in it", test.got, test.want)
		}
	}
}

// If a project fails to load, its requests must not fall through to the project that serves all
// other routes.
func TestRoutesOfUnloadableProjectAreReserved(t *testing.T) {
	c := startCluster(t, 1)
	dir, keys := t.TempDir(), filepath.Join(t.TempDir(), "secrets.key")
	restartWithKey := func(letter string) {
		c.stop(0)
		if err := os.WriteFile(keys, []byte(strings.Repeat(letter, 32)), 0o600); err != nil {
			t.Fatal(err)
		}
		c.start(0)
	}
	c.args[0] = []string{
		"--data", t.TempDir(), "--http", c.address(0, "--http"), "--admin", c.address(0, "--admin"), "--shards", "8", "--secrets-key-file", keys,
	}
	defer c.stop(0) // stop the node before its data directory is removed
	restartWithKey("a")
	writeProject(t, dir, counterSource("bank "))
	if err := os.WriteFile(filepath.Join(dir, "wrangler.toml"), []byte("routes = [\"*/bank/*\"]\n"+wranglerFile), 0o644); err != nil {
		t.Fatal(err)
	}
	c.must("deploy", dir)
	c.stdin = "hunter2\n"
	c.must("secret", "put", "TOKEN")
	c.must("deploy", "../../deploy/examples/typescript")
	restartWithKey("b")
	for path, want := range map[string]string{"/bank/?id=a": "project_broken", "/api/objects/Counter/a/increment": `{"value":1}`} {
		if got := get(t, c.url(0)+path); !strings.Contains(got, want) {
			t.Errorf("%s = %q, want %q", path, got, want)
		}
	}
}

// A proxy forwards every request to the node, but replaces every other response with an "unknown
// outcome" error. The deploy command must retry those requests.
func TestDeployRetriesUnknownOutcomes(t *testing.T) {
	c := startCluster(t, 1)
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.address(0, "--admin")})
	node.Transport = &http.Transport{DisableKeepAlives: true}
	var calls atomic.Int32
	lossy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if calls.Add(1)%2 == 0 {
			node.ServeHTTP(w, r)
			return
		}
		node.ServeHTTP(httptest.NewRecorder(), r)
		http.Error(w, `{"error":{"code":"unknown","message":"The owner was lost."}}`, http.StatusServiceUnavailable)
	}))
	defer lossy.Close()
	args := []string{"deploy", "../../deploy/examples/typescript", "--admin", lossy.Listener.Addr().String()}
	if code := cmd.Run(t.Context(), testProgram(), args, testStreams(t.Output(), t.Output())); code != 0 {
		t.Fatalf("deploy exits with %d", code)
	}
	if got := get(t, c.url(0)+"/api/objects/Counter/a/increment"); got != `{"value":1}` {
		t.Errorf("the counter responds %q", got)
	}
}
