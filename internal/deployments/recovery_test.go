package deployments

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/objects/js/builtin"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// lose deletes an object, as the recovery of its shard without a replica does.
func (c *testCluster) lose(class, name string) {
	c.t.Helper()
	owner := c.Owner(class, name)
	c.check(owner.Internals().Host.DeleteObject(c.t.Context(), owner.Running().Object(class, name).ID()))
}

// expectStatus checks the problems that the status command gets.
func (c *testCluster) expectStatus(want string) {
	c.t.Helper()
	_, report := c.send(http.MethodGet, c.entry.AdminURL()+admin.Prefix+"/activity?seconds=1", "", nil)
	if _, got, _ := strings.Cut(report, `"problems":`); !strings.HasPrefix(strings.Join(strings.Fields(got), ""), strings.ReplaceAll(want, " ", "")) {
		c.t.Errorf("the problems are %.200s, want %s", got, want)
	}
}

func TestLostBundleBreaksOnlyItsProject(t *testing.T) {
	runCluster(t, "a", func(c *testCluster) {
		bank := newProject("bank", `export default { fetch: () => new Response("bank") }`)
		bank.Routes = []string{"*/bank/*"}
		expectBank := func(want string) {
			c.t.Helper()
			if _, got := c.send(http.MethodGet, c.entry.URL()+"/bank/", "", nil); !strings.Contains(got, want) {
				c.t.Errorf("the bank responds with %s, want %s", got, want)
			}
		}
		c.deploy(bank)
		version, err := bank.Hash()
		c.check(err)
		c.lose(bundleClassName, version)
		time.Sleep(resyncInterval)
		const broken = `["project bank is broken: its bundle is lost; deploy it again"]`
		c.expectStatus(broken)
		expectBank("bank")

		c.restart("a")
		c.deploy(newProject("other", evalWorker))
		c.restart("a")
		c.expectStatus(broken)
		c.expect("6 * 7", "42")
		expectBank("project_broken")

		c.deploy(bank)
		c.expectStatus("[]")
		expectBank("bank")
	})
}

func TestOnlyRollbackSkipsMigrations(t *testing.T) {
	runCluster(t, "a", func(c *testCluster) {
		const query = `env.DB.prepare("SELECT v FROM t").raw()`
		store := d1Store("CREATE TABLE t (v); INSERT INTO t VALUES (1)")
		first, second := newProject("app", evalWorker, store), newProject("app", evalWorker+"// second", store)
		c.deploy(first)
		c.lose(builtin.D1ClassName, "db")
		c.deploy(first)
		c.expect(query, "[[1]]")
		c.deploy(second)
		c.lose(builtin.D1ClassName, "db")
		c.rollback = true
		c.deploy(first)
		c.expect(query, "no such table")
		c.rollback = false
		c.deploy(second)
		c.expect(query, "[[1]]")
	})
}

// Each start has its own bubble, so that time.Now itself can go back.
func TestStartWithClockAhead(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	const month = 30 * 24 * time.Hour
	dir, location := t.TempDir(), t.TempDir()
	startAt := func(at time.Duration, test func(c *testCluster)) {
		clustersim.Bubble(t, func(t *testing.T) {
			time.Sleep(at)
			c := startCluster(t, "a", func(cfg *holdfast.Config) {
				extras := internalnode.ExtrasOf(&cfg.Internal)
				cfg.Dir, extras.FS, extras.Control = dir, nil, nil
				cfg.Backup = &holdfast.BackupConfig{Location: location, Interval: time.Minute, Retention: time.Hour}
			})
			defer c.Close()
			test(c)
		})
	}
	backups := func(c *testCluster) []archive.Backup {
		from, err := archive.Open(archive.Config{Location: location})
		c.check(err)
		defer from.Close()
		catalog, err := from.List(c.t.Context(), "")
		c.check(err)
		if p, err := from.Resolve(c.t.Context(), archive.Selection{}); err != nil || p.Misdated || p.Complete.YearDay() != 1 {
			c.t.Errorf("a restore would select %+v, %v, want the writes up to the true time", p, err)
		}
		return catalog.Backups
	}
	source := strings.Replace(evalWorker, "export default {", `export default {
		scheduled: ({ scheduledTime }, env) => env.KV.put("last run", String(scheduledTime / 60000 % 60)),`, 1)
	app := newProject("app", source, kvStore("kv"))
	app.Crons = []string{"* * * * *"}
	var history []archive.Backup
	startAt(0, func(c *testCluster) {
		c.deploy(app)
		c.expect(`env.KV.put("session", "alive", { expirationTtl: 86400 })`, "null")
		time.Sleep(3 * time.Minute)
		history = backups(c)
	})
	startAt(month, func(c *testCluster) {
		time.Sleep(8 * time.Second)
		c.expectStatus(`["the clock is 719h`)
		backups(c)
	})
	startAt(10*time.Minute, func(c *testCluster) {
		time.Sleep(2*time.Minute + 10*time.Second)
		c.expectStatus("[]")
		c.expect(`[await env.KV.get("session"), await env.KV.get("last run")]`, `["alive","12"]`)
		if now := backups(c); now[0].ID != history[0].ID || len(now) < len(history)+2 {
			c.t.Errorf("the backups are %+v, want the earlier %d and two more", now, len(history))
		}
	})
	// A clock that is believed stores times in the future. They block nothing once the right clock is believed.
	startAt(month, func(*testCluster) { time.Sleep(12 * time.Minute) })
	startAt(time.Hour, func(c *testCluster) {
		time.Sleep(13*time.Minute + 10*time.Second)
		c.expect(`env.KV.get("last run")`, `"13"`)
		if now := backups(c); now[0].ID != history[0].ID || time.Since(now[len(now)-1].Finished).Abs() > 2*time.Minute {
			c.t.Errorf("the backups are %+v, want the first one and a current one", now)
		}
	})
}
