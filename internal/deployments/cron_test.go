package deployments

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/builtin"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

func TestCronTriggers(t *testing.T) {
	runCluster(t, "a b c", func(c *testCluster) {
		// Each run inserts its minute and expression. The delay is beyond the waitUntil limit of a request.
		source := strings.Replace(evalWorker, "export default {", `export default {
			scheduled({ cron, scheduledTime }, env, ctx) {
				const insert = env.DB.prepare("INSERT INTO runs VALUES (?)").bind(scheduledTime / 60000 % 60 + " " + cron);
				ctx.waitUntil(scheduler.wait(31000).then(() => insert.run()));
				if (cron !== "* * * * *") throw new Error("a failed run is not repeated");
			},`, 1)
		version := func(crons ...string) *bundle.Bundle {
			b := newProject("app", source, d1Store("CREATE TABLE runs (run)"))
			b.Crons = crons
			return b
		}
		start := time.Now().Truncate(time.Hour)
		expectRuns := func(minute int, want string) {
			c.t.Helper()
			time.Sleep(time.Until(start.Add(time.Duration(minute)*time.Minute + 40*time.Second)))
			c.expect(`env.DB.prepare("DELETE FROM runs RETURNING run").raw().then((rows) => rows.flat().sort())`, want)
		}
		first := version("* * * * *")
		c.deploy(first)
		expectRuns(1, `["1 * * * * *"]`)

		time.Sleep(time.Until(start.Add(2*time.Minute - 10*time.Millisecond)))
		c.killOwner(builtin.CronClassName, "app")
		expectRuns(2, `["2 * * * * *"]`)

		c.deploy(version("3 * * * *", "1-3 * * * *", "0 0 1 6 *"))
		expectRuns(3, `["3 1-3 * * * *","3 3 * * * *"]`)
		c.deploy(first) // a rollback, when the next alarm is almost an hour away
		expectRuns(4, `["4 * * * * *"]`)
		c.deploy(version())
		expectRuns(5, `[]`)
	})
}
