package javascript

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/transport/link"
)

func writeTestFile(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// writeKeys writes a cluster key file with one key for each letter.
func (c *testCluster) writeKeys(letters string) {
	c.t.Helper()
	var text strings.Builder
	for _, letter := range letters {
		text.WriteString(strings.Repeat(string(letter), 32) + "\n")
	}
	writeTestFile(c.t, c.address(0, "--cluster-key-file"), text.String())
}

// deployWithSecret deploys a project whose responses begin with its secret TOKEN.
func (c *testCluster) deployWithSecret() (dir string) {
	c.t.Helper()
	dir = c.t.TempDir()
	writeProject(c.t, dir, strings.ReplaceAll(secretSource(""), "constructor(state) {", "constructor(state, env) { this.env = env;"))
	c.must("deploy", dir)
	c.stdin = "hunter2"
	c.must("secret", "put", "TOKEN")
	return dir
}

func (c *testCluster) restartAndExpect(want string) {
	c.t.Helper()
	c.stop(0)
	c.start(0)
	if got := get(c.t, c.url(0)+"/?id=a"); !strings.HasPrefix(got, want) {
		c.t.Errorf("response after a restart = %q, want prefix %q", got, want)
	}
}

func TestKeyRotationKeepsSecretsReadable(t *testing.T) {
	for name, steps := range map[string][]string{"documented": {"kn", "nk", "n"}, "in one step": {"n"}} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, 1)
			c.deployWithSecret()
			for _, keys := range steps {
				c.writeKeys(keys)
				select {
				case <-c.rotated:
				case <-time.After(time.Minute):
					t.Fatalf("the node did not report the keys %q", keys)
				}
			}
			c.restartAndExpect("hunter2 ")
		})
	}
}

func TestUnreadableSecretsCanBeReplaced(t *testing.T) {
	c := startCluster(t, 1)
	dir := c.deployWithSecret()
	c.must("secret", "put", "OTHER")
	c.stop(0)
	c.writeKeys("n")
	c.start(0)
	c.stdin = "replaced"
	if code, _, errs := c.holdfast("secret", "put", "TOKEN"); code != 0 || !strings.Contains(errs, "OTHER") {
		t.Fatalf("secret put = %d, %q, want success and a note on OTHER", code, errs)
	}
	c.must("secret", "delete", "OTHER")
	awaitPrefix(t, c.url(0)+"/?id=a", "replaced ")
	c.must("deploy", dir)
}

func TestEditOfAppliedMigrationIsRejected(t *testing.T) {
	c := startCluster(t, 1)
	dir := t.TempDir()
	write := func(class, migrations string) {
		writeProject(t, dir, strings.ReplaceAll(counterSource(""), "Counter", class))
		writeTestFile(t, filepath.Join(dir, "wrangler.toml"), strings.ReplaceAll(wranglerFile, "Counter", class)+migrations)
	}
	const applied = "[[migrations]]\ntag = 'v1'\nnew_classes = ['Counter']\n"
	edited := strings.ReplaceAll(applied, "Counter", "Tally")
	write("Tally", edited)
	var uploaded struct{ ID string }
	if err := json.Unmarshal([]byte(c.must("deploy", dir, "--version-only", "--output", "json")), &uploaded); err != nil {
		t.Fatal(err)
	}
	write("Counter", applied)
	c.must("deploy", dir)
	get(t, c.url(0)+"/?id=a")
	write("Tally", edited)
	for _, args := range [][]string{{"deploy", dir}, {"rollback", uploaded.ID}} {
		if code, _, errs := c.holdfast(args...); code != 1 || !strings.Contains(errs, "renamed_classes") {
			t.Errorf("%s = %d, %q, want a rejection that names renamed_classes", args[0], code, errs)
		}
	}
	write("Tally", applied+"[[migrations]]\ntag = 'v2'\nrenamed_classes = [{ from = 'Counter', to = 'Tally' }]\n")
	c.must("deploy", dir)
	if got := get(t, c.url(0)+"/?id=a"); got != "2" {
		t.Errorf("count after a rename by migration = %q, want 2", got)
	}
	c.must("rollback")
}

func TestStrayPutDestroysNothing(t *testing.T) {
	for name, request := range map[string]struct{ path, body string }{
		"empty secret":    {"/projects/clicks/secrets/TOKEN", ""},
		"repeated upload": {"/bundles/VERSION/0?of=2", "packed differently, and never finished"},
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, 1)
			var deployed struct{ Version string }
			if err := json.Unmarshal([]byte(c.must("deploy", c.deployWithSecret(), "--output", "json")), &deployed); err != nil {
				t.Fatal(err)
			}
			url := "http://" + c.address(0, "--admin") + "/api/v1" + strings.Replace(request.path, "VERSION", deployed.Version, 1)
			r, _ := http.NewRequestWithContext(t.Context(), http.MethodPut, url, strings.NewReader(request.body))
			r.Close = true
			response, err := new(http.Client).Do(r)
			if err != nil {
				t.Fatal(err)
			}
			response.Body.Close()
			c.restartAndExpect("hunter2 ")
		})
	}
}

func TestDeleteClassWhileObjectsWrite(t *testing.T) {
	c := startCluster(t, 1)
	dir := t.TempDir()
	writeProject(t, dir, strings.Replace(counterSource(""), "env.COUNTER.get(env.COUNTER.", "env.TICKER.get(env.TICKER.", 1)+`
export class Ticker {
	constructor({ storage: { sql } }) {
		sql.exec("CREATE TABLE IF NOT EXISTS t (a)")
		setInterval(() => sql.exec("INSERT INTO t VALUES (1)"), 1)
	}
	fetch() { return new Response() }
}`)
	file, v1 := filepath.Join(dir, "wrangler.toml"), "[[migrations]]\ntag = 'v1'\nnew_sqlite_classes = ['Ticker']\n"
	writeTestFile(t, file, wranglerFile+"[[durable_objects.bindings]]\nname = 'TICKER'\nclass_name = 'Ticker'\n"+v1)
	c.must("deploy", dir)
	for _, id := range "abcd" {
		get(t, c.url(0)+"/?id="+string(id))
	}
	writeProject(t, dir, counterSource(""))
	writeTestFile(t, file, wranglerFile+v1+"[[migrations]]\ntag = 'v2'\ndeleted_classes = ['Ticker']\n")
	c.must("deploy", dir)
	c.must("classes", "delete", "clicks/Ticker", "--objects", "4")
	for _, id := range "abcdefghijklmnopqrstuvwxyz" {
		if got := get(t, c.url(0)+"/?id="+string(id)); got != "1" {
			t.Fatalf("an object of another class responds %q, want 1", got)
		}
	}
	if out := c.must("classes"); strings.Contains(out, "Ticker") {
		t.Errorf("the deleted class still has objects:\n%s", out)
	}
}

// A restored cluster runs the deployed project with its secret and its objects' data.
func TestRestoreKeepsDeployments(t *testing.T) {
	c := startCluster(t, 1)
	c.deployWithSecret()
	awaitPrefix(t, c.url(0)+"/?id=other", "hunter2 ")
	get(t, c.url(0)+"/?id=a")
	location := t.TempDir()
	c.must("backup", "create", location)
	c.args[0] = append(c.args[0], "--data", t.TempDir(), "--shards", "2", "--restore-from", location)
	c.restartAndExpect("hunter2 2")
}

// A backup from before a rotation of the cluster key needs the old key, and the restore says so first.
func TestRestoreAfterKeyRotation(t *testing.T) {
	c := startCluster(t, 1)
	c.deployWithSecret()
	location, keyFile, oldKeyFile := t.TempDir(), c.address(0, "--cluster-key-file"), filepath.Join(t.TempDir(), "old.key")
	c.must("backup", "create", location)
	c.stop(0)
	c.writeKeys("n")
	writeTestFile(t, oldKeyFile, strings.Repeat("k", 32))
	oldKey, err := link.NewCredentials([]byte(strings.Repeat("k", 32)))
	if err != nil {
		t.Fatal(err)
	}
	needed := "need the key with the fingerprint " + oldKey.Fingerprints()[0]
	offline := filepath.Join(t.TempDir(), "data")
	restore := []string{"restore", "cluster", location, "--data", offline, "--name", "node-1", "--cluster-key-file", keyFile}
	serve := slices.Concat(c.args[0], []string{"--data", t.TempDir(), "--restore-from", location})
	for _, step := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"backup", "verify", location}, 0, needed},
		{serve, 1, needed},
		{restore, 1, needed},
		{slices.Concat(restore, []string{"--data", t.TempDir(), "--skip-secrets"}), 0, "Restored"},
		{slices.Concat(restore, []string{"--old-key-file", oldKeyFile}), 0, "Restored"},
	} {
		var out strings.Builder
		if code := cmd.Run(t.Context(), testProgram(), step.args, testStreams(&out, &out)); code != step.code || !strings.Contains(out.String(), step.want) {
			t.Errorf("%q exits with %d, want %d and %q:\n%s", step.args, code, step.code, step.want, &out)
		}
	}
	for _, args := range [][]string{
		slices.Concat(c.args[0], []string{"--data", offline}), slices.Concat(serve, []string{"--restore-old-key-file", oldKeyFile}),
	} {
		c.args[0] = args
		c.restartAndExpect("hunter2 ")
	}
	c.stop(0) // before its data directory is removed
}
