package script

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

// A project is deployed once, and all nodes run it, also one that starts later.
func TestDeploy(t *testing.T) {
	c := startCluster(t, 3)
	dir := t.TempDir()
	writeProject(t, dir, source("first "))
	if out := c.must("deploy", dir, "--message", "the first"); !strings.Contains(out, "clicks runs version ") {
		t.Errorf("deploy says %q", out)
	}
	for i := range 3 {
		until(t, c.url(i)+"/?id=a", "first ")
	}
	writeProject(t, dir, source("second "))
	c.must("deploy", dir)
	for i := range 3 {
		if n := until(t, c.url(i)+"/?id=a", "second "); len(n) == 1 && n < "4" {
			t.Errorf("node %d answers %s after the second deployment, want at least 4", i+1, n)
		}
	}
	if out := c.must("versions"); strings.Count(out, "since") != 1 || !strings.Contains(out, "the first") {
		t.Errorf("versions says\n%s", out)
	}
	c.must("rollback")
	until(t, c.url(0)+"/?id=a", "first ")
	c.must("rollback")
	until(t, c.url(0)+"/?id=a", "second ")

	// What fails changes nothing.
	for _, broken := range []struct{ text, want string }{
		{"export default {", "index.js:1:16"},
		{"export default { fetch() {} }\nthrow new Error('not today')", "not today"},
		{"export default { fetch() {} }", "does not export"},
	} {
		writeProject(t, dir, broken.text)
		if code, _, errs := c.holdfast("deploy", dir); code != 1 || !strings.Contains(errs, broken.want) {
			t.Errorf("deploy of %q ends with %d and says %q, want %q", broken.text, code, errs, broken.want)
		}
	}
	if code, _, errs := c.holdfast("deploy", "../../deploy/examples/typescript"); code != 1 || !strings.Contains(errs, "gets all requests") {
		t.Errorf("deploy of a second project for all requests ends with %d and says %q", code, errs)
	}
	if got := get(t, c.url(0)+"/?id=c"); got != "second 1" {
		t.Errorf("after deployments that failed the answer is %q", got)
	}
	c.stop(2)
	c.start(2)
	if got := get(t, c.url(2)+"/?id=b"); got != "second 1" {
		t.Errorf("a node that was started again answers %q", got)
	}
}

// The examples of the repository are deployed as they are.
func TestDeployExample(t *testing.T) {
	c := startCluster(t, 1)
	c.must("deploy", "../../deploy/examples/typescript")
	if got := get(t, c.url(0)+"/api/objects/Counter/a/increment"); got != `{"value":1}` {
		t.Errorf("the counter answers %q", got)
	}
}

// whoever is one of many objects, and says its version and a secret.
func telling(word string) string {
	return strings.Replace(source(word), `return new Response(`, `return new Response((this.env?.TOKEN ?? "none") + " " + `, 1)
}

func TestSecret(t *testing.T) {
	c := startCluster(t, 1)
	dir := t.TempDir()
	writeProject(t, dir, strings.ReplaceAll(telling("first "), "constructor(state) {", "constructor(state, env) { this.env = env;"))
	c.must("deploy", dir)
	if got := get(t, c.url(0)+"/?id=a"); got != "none first 1" {
		t.Errorf("without a secret the answer is %q", got)
	}
	c.stdin = "hunter2\n"
	if out := c.must("secret", "put", "TOKEN"); strings.Contains(out, "hunter2") {
		t.Errorf("put says %q", out)
	}
	until(t, c.url(0)+"/?id=a", "hunter2 first ")
	if out := c.must("secret", "list"); out != "TOKEN\n" {
		t.Errorf("list says %q", out)
	}
	if out := c.must("versions", "--output", "json"); strings.Contains(out, "secrets") {
		t.Errorf("versions says %s", out)
	}
	c.stop(0)
	c.start(0)
	if got := get(t, c.url(0)+"/?id=b"); got != "hunter2 first 1" {
		t.Errorf("after a restart the answer is %q", got)
	}
	writeProject(t, dir, `import { env } from "cloudflare:workers"; if (!env.TOKEN) throw new Error("no token");`+source(""))
	c.must("deploy", dir)
	if code, _, errs := c.holdfast("secret", "delete", "TOKEN"); code == 0 || !strings.Contains(errs, "no token") {
		t.Errorf("deleting a secret without which the script does not load ends with %d: %s", code, errs)
	}
	c.must("rollback")
	c.must("secret", "delete", "TOKEN")
	until(t, c.url(0)+"/?id=a", "none first ")
}

// A version gets a part of the objects, which stay with it while the part grows.
func TestDeployPercent(t *testing.T) {
	c := startCluster(t, 1)
	dir := t.TempDir()
	writeProject(t, dir, source("old "))
	c.must("deploy", dir)
	const objects = 100
	// renewed returns the objects that run the new version. All have a moment to change.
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
	writeProject(t, dir, source("new "))
	if out := c.must("deploy", dir, "--percent", "20"); !strings.Contains(out, "20% of clicks run version") {
		t.Errorf("deploy says %q", out)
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
	// A version with other classes is for all objects or none.
	writeProject(t, dir, source("new ")+"\nexport class Added {}")
	file := wranglerFile + "[[migrations]]\ntag = 'v1'\nnew_classes = ['Added']\n"
	if err := os.WriteFile(filepath.Join(dir, "wrangler.toml"), []byte(file), 0o644); err != nil {
		t.Fatal(err)
	}
	if code, _, errs := c.holdfast("deploy", dir, "--percent", "20"); code != 1 || !strings.Contains(errs, "other classes") {
		t.Errorf("a part of the objects for another class: %d, %q", code, errs)
	}
}

// An operator finds the stack of an error by the ID that the client got, and the sources of any version.
func TestErrorsAndSources(t *testing.T) {
	c := startCluster(t, 1)
	dir := t.TempDir()
	writeProject(t, dir, `export class Counter {}
export default { fetch() {
	throw new RangeError("too far", { cause: new Error("no road") })
} }`)
	c.must("deploy", dir)
	told := get(t, c.url(0))
	project := "http://" + c.address(0, "--admin") + "/projects/clicks"
	var failures []js.Failure
	if err := json.Unmarshal([]byte(get(t, project+"/errors")), &failures); err != nil || len(failures) != 1 {
		t.Fatalf("errors = %v, %v, want one", failures, err)
	}
	f := failures[0]
	if !strings.Contains(told, f.ID) || strings.Contains(told, "too far") {
		t.Errorf("the client is told %s, want only the ID %s", told, f.ID)
	}
	// Without a Worker clients reach the class at the door.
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

// The requests of a project that a node cannot load do not go to the project that has all others.
func TestRoutesOfAProjectThatDoesNotLoad(t *testing.T) {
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
	defer c.stop(0) // before its directory goes
	restartWithKey("a")
	writeProject(t, dir, source("bank "))
	if err := os.WriteFile(filepath.Join(dir, "wrangler.toml"), []byte("routes = [\"*/bank/*\"]\n"+wranglerFile), 0o644); err != nil {
		t.Fatal(err)
	}
	c.must("deploy", dir)
	c.stdin = "hunter2\n"
	c.must("secret", "put", "TOKEN")
	c.must("deploy", "../../deploy/examples/typescript")
	restartWithKey("b")
	for path, want := range map[string]string{"/bank/?id=a": "has not loaded", "/api/objects/Counter/a/increment": `{"value":1}`} {
		if got := get(t, c.url(0)+path); !strings.Contains(got, want) {
			t.Errorf("%s = %q, want %q", path, got, want)
		}
	}
}

// Each step of a deployment takes effect, is answered as unknown, and is done again.
func TestDeployRepeatsWhatIsUnknown(t *testing.T) {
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
	if code := cmd.Run(t.Context(), testProgram(), args, surroundings(t.Output(), t.Output())); code != 0 {
		t.Fatalf("deploy ends with %d", code)
	}
	if got := get(t, c.url(0)+"/api/objects/Counter/a/increment"); got != `{"value":1}` {
		t.Errorf("the counter answers %q", got)
	}
}
