package js

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor/actortest"
)

// sqlCases maps test programs to their expected results as JSON. Each program runs in an empty
// object.
func sqlCases() map[string]string {
	const affinity = `run("CREATE TABLE t (i INTEGER, r REAL, b BLOB)"); `
	return map[string]string{
		// Parameters.
		`return row("SELECT typeof(?), typeof(?), typeof(?), typeof(?), typeof(?)", 1, 1.5, "a", null, undefined)`:               `["real","real","text","null","null"]`,
		affinity + `run("INSERT INTO t VALUES (?, ?, ?)", 1, 1, 1); return row("SELECT typeof(i), typeof(r), typeof(b) FROM t")`: `["integer","real","real"]`,
		`return row("SELECT length(CAST(? AS BLOB)), ?", "a\0b", "a\0b")`:                                                        `[3,"a\u0000b"]`,
		`return row("SELECT hex(?), hex(?), typeof(?)", bytes(1, 2), bytes(1, 2, 3).subarray(1), bytes().buffer)`:                `["0102","0203","blob"]`,
		`return row("SELECT typeof(?), ? > 1e308, ?", NaN, Infinity, true)`:                                                      `["null",1,"true"]`,
		`return row("SELECT ?, ? LIKE '%1970%'", {}, new Date(0))`:                                                               `["[object Object]",1]`,
		`return thrown(() => run("SELECT ?", 1n))`:                                                                               `"TypeError: Cannot convert a BigInt value to a number"`,
		`return [row("SELECT :b || @a", "x", "y"), row("SELECT ?2 || ?1", "x", "y")]`:                                            `[["xy"],["yx"]]`,
		`return [thrown(() => run("SELECT ?")), thrown(() => run("SELECT 1", 1))]`: `["Error: Wrong number of parameter bindings for SQL query.",` +
			`"Error: Wrong number of parameter bindings for SQL query."]`,

		// Results.
		`return row("SELECT 1, 0.5, 'a', NULL, 9007199254740993")`:                                     `[1,0.5,"a",null,9007199254740992]`,
		`const [b] = row("SELECT x'0102'"); return [b instanceof ArrayBuffer, [...new Uint8Array(b)]]`: `[true,[1,2]]`,
		`const c = run("SELECT 1 AS a, 2 AS a, 3 AS b"); return [c.columnNames, c.toArray()]`:          `[["a","a","b"],[{"a":2,"b":3}]]`,
		`return [...run("SELECT 1 AS a, 2 AS a").raw()]`:                                               `[[1,2]]`,
		`return run("SELECT 1 AS a").raw().toArray()`:                                                  `[[1]]`,
		`const c = run("SELECT 1 AS a"); return [c.next(), c.next(), c.next(), "value" in c.next()]`:   `[{"done":false,"value":{"a":1}},{"done":true},{"done":true},true]`,
		`return [run(three).one, run("SELECT 1 AS a").one()].slice(1)`:                                 `[{"a":1}]`,
		`return [thrown(() => run(three + " LIMIT 0").one()), thrown(() => run(three).one())]`: `["Error: Expected exactly one result from SQL query, but got no results.",` +
			`"Error: Expected exactly one result from SQL query, but got multiple results."]`,
		`const c = run(three); c.next(); for (const r of c) break; return c.toArray()`:                                `[{"n":3}]`,
		`const a = run(three), b = run(three); return [a.next(), b.next(), a.next(), b.next()].map((r) => r.value.n)`: `[1,1,2,2]`,
		`run("CREATE TABLE t AS " + three); const seen = [];
			for (const { n } of run("SELECT n FROM t")) { seen.push(n); run("DELETE FROM t WHERE n = ?", n) }
			return [seen, row("SELECT count(*) FROM t")]`: `[[1,2,3],[0]]`,
		`run("CREATE TABLE t (n)"); const c = run("INSERT INTO t VALUES (1), (2); INSERT INTO t VALUES (3); SELECT * FROM t WHERE n > 1");
			return [c.toArray().length, c.rowsRead, c.rowsWritten]`: `[2,6,3]`,
		`run("CREATE TABLE t AS " + three); return ["UPDATE t SET n = 0", "DELETE FROM t WHERE rowid = 1", "SELECT n FROM t WHERE rowid = 2"]
			.map((q) => run(q)).map((c) => [c.rowsRead, c.rowsWritten])`: `[[3,3],[1,1],[1,0]]`,

		// Several statements.
		`return run("CREATE TABLE t (a); INSERT INTO t VALUES (1); SELECT 5; SELECT a + ? FROM t", 1).raw().toArray()`:                    `[[2]]`,
		`return thrown(() => run("SELECT ?; SELECT 1", 1))`:                                                                               `"Error: When executing multiple SQL statements in a single call, only the last statement can have parameters."`,
		`return ["", " ", "-- a", ";", "SELECT 1;;"].map((q) => thrown(() => run(q)) === "Error: SQL code did not contain a statement.")`: `[true,true,true,true,true]`,
		`return run("SELECT 1 AS a;\n").one()`:                                                                                            `{"a":1}`,

		// Errors and rejected statements.
		`return thrown(() => run("SELEC"))`: `"Error: near \"SELEC\": syntax error at offset 0: SQLITE_ERROR"`,
		`run("CREATE TABLE q (a UNIQUE)"); run("INSERT INTO q VALUES (1)"); return thrown(() => run("INSERT INTO q VALUES (1)"))`:                              `"Error: UNIQUE constraint failed: q.a: SQLITE_CONSTRAINT (extended: SQLITE_CONSTRAINT_UNIQUE)"`,
		`return ["BEGIN", "COMMIT", "ROLLBACK", "SAVEPOINT a"].map((q) => /storage.transaction\(\) .*storage.transactionSync\(\)/.test(thrown(() => run(q))))`: `[true,true,true,true]`,
		`return ["ATTACH 'x' AS x", "CREATE TEMP TABLE t (a)", "CREATE TABLE _cf_x (a)", "PRAGMA journal_mode = off", "PRAGMA user_version", "VACUUM"]
			.filter((q) => thrown(() => run(q)) !== "Error: not authorized: SQLITE_AUTH")`: `[]`,
		`run("CREATE TABLE t (a)"); const one = (q) => Object.values(run(q).toArray()[0]);
			return [one("PRAGMA table_info(t)")[1], one("PRAGMA table_list")[1], one("PRAGMA quick_check"), one("PRAGMA foreign_keys")]`: `["a","t",["ok"],[1]]`,
		`storage.kv.put("k", 1); return row("SELECT count(*) FROM sqlite_master")`: `[0]`,

		// Limits.
		`const wide = (n) => "CREATE TABLE wide (" + Array.from({ length: n }, (_, i) => "c" + i) + ")"; run(wide(100)); run("DROP TABLE wide");
			return thrown(() => run(wide(101)))`: `"Error: too many columns on wide: SQLITE_ERROR"`,
		`run("SELECT 'a' LIKE ?", "a".repeat(50)); return thrown(() => run("SELECT 'a' LIKE ?", "a".repeat(51)))`:             `"Error: LIKE or GLOB pattern too complex: SQLITE_ERROR"`,
		`const long = (n) => "SELECT '" + "a".repeat(n - 9) + "'"; run(long(100000)); return thrown(() => run(long(100001)))`: `"Error: statement too long: SQLITE_TOOBIG"`,
		`const deep = (n) => "SELECT 1" + "+1".repeat(n - 1); run(deep(100)); return thrown(() => run(deep(101)))`:            `"Error: Expression tree is too large (maximum depth 100): SQLITE_ERROR"`,
		`const many = (n) => "SELECT max(" + Array(n).fill("?") + ")", ones = (n) => Array(n).fill(1); run(many(100), ...ones(100));
			return /too many SQL variables/.test(thrown(() => run(many(101), ...ones(101))))`: `true`,
		`run("CREATE TABLE t (a)"); run("INSERT INTO t VALUES (?)", "a".repeat(2 << 20)); return row("SELECT length(a) FROM t")`: `[2097152]`,

		// Transactions. Keys and rows commit together.
		`run("CREATE TABLE t (a)"); const add = (a) => { run("INSERT INTO t VALUES (?)", a); storage.kv.put(a, 1) };
			const told = [storage.transactionSync(() => { add("kept"); thrown(() => storage.transactionSync(() => { add("inner"); throw new Error() })); return 7 }),
				thrown(() => storage.transactionSync(() => { add("outer"); throw new RangeError("no") })),
				thrown(() => storage.transactionSync(async () => add("promise"))).slice(0, 9),
				await storage.transaction(async () => { add("later"); await storage.get("k"); throw new Error("no") }).catch((e) => e.message)];
			add("last");
			return [told, run("SELECT a FROM t").raw().toArray().flat(), [...storage.kv.list()].map(([k]) => k)]`: `[[7,"RangeError: no","nothing","no"],["kept","promise","last"],["kept","last","promise"]]`,
		`run("CREATE TABLE t (a)"); const before = storage.sql.databaseSize; await storage.deleteAll();
			return [before, storage.sql.databaseSize, thrown(() => run("SELECT * FROM t"))]`: `[8192,0,"Error: no such table: t: SQLITE_ERROR"]`,
		`run("CREATE TABLE p (id PRIMARY KEY); CREATE TABLE c (id REFERENCES p DEFERRABLE INITIALLY DEFERRED)");
			const orphan = () => void run("INSERT INTO c VALUES (1)"), violated = (text) => /FOREIGN KEY constraint failed/.test(text);
			const told = [violated(thrown(() => storage.transactionSync(orphan))), await storage.transaction(async () => orphan()).catch(violated)];
			orphan(); run("INSERT INTO p VALUES (1)");
			return [told, row("SELECT count(*) FROM c")]`: `[[true,true],[1]]`,

		// The synchronous key-value API.
		`const { kv } = storage; kv.put("a", { n: 1 }); await storage.put("b", 2);
			return [kv.get("a"), kv.get("x") === undefined, [...kv.list({ prefix: "b" })], kv.delete("a"), kv.delete("a"), await storage.get("a") ?? null]`: `[{"n":1},true,[["b",2]],true,false,null]`,
		`return [thrown(() => storage.kv.put("a", undefined)), thrown(() => storage.kv.get())].map((e) => e.split(":")[0])`: `["nothing","nothing"]`,

		// SQLite extensions.
		`run('CREATE TABLE t (_cf_a CHECK (_cf_a != "no")); INSERT INTO t VALUES ("yes")');
			return [row("SELECT _cf_a FROM t"), row("PRAGMA page_size"), thrown(() => run("PRAGMA page_size = 512"))]`: `[["yes"],[4096],"Error: not authorized: SQLITE_AUTH"]`,
		`run("CREATE VIRTUAL TABLE f USING fts5 (a); INSERT INTO f VALUES ('x'); CREATE VIEW v AS SELECT highlight(f, 0, '(', ')') FROM f('x')");
			return row("SELECT * FROM v")`: `["(x)"]`,
		`run("CREATE VIRTUAL TABLE f USING fts5 (text)"); run("INSERT INTO f VALUES ('hold fast'), ('let go')"); return row("SELECT text FROM f WHERE f MATCH 'fast'")`: `["hold fast"]`,
		`return row("SELECT ? ->> '$.a[1]', ? -> 'a', sqrt(16), sum(1) OVER ()", '{"a":[1,2]}', '{"a":[1,2]}')`:                                                         `[2,"[1,2]",4,1]`,
		`run("CREATE TABLE t (a INTEGER PRIMARY KEY, n INTEGER, double INTEGER AS (n * 2)) STRICT; CREATE TABLE log (n); CREATE VIEW v AS SELECT double FROM t;" +
				"CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO log VALUES (new.n); END");
			const up = "INSERT INTO t (a, n) VALUES (1, 5) ON CONFLICT DO UPDATE SET n = n + 1 RETURNING n";
			return [row(up), row(up), row("SELECT * FROM v, log")]`: `[[5],[6],[12,5]]`,
	}
}

func TestSQL(t *testing.T) {
	var programs strings.Builder
	var wants []string
	for program, want := range sqlCases() {
		fmt.Fprintf(&programs, "async () => {%s},\n", program)
		wants = append(wants, want)
	}
	o := startObject(t, Config{}, classWithFetch(`
		const { storage } = this, run = (...args) => storage.sql.exec(...args), row = (...args) => run(...args).raw().next().value;
		const thrown = (f) => { try { f(); return "nothing" } catch (e) { return e.name + ": " + e.message } };
		const bytes = (...all) => new Uint8Array(all), three = "SELECT column1 AS n FROM (VALUES (1), (2), (3))";
		const programs = [`+programs.String()+`];
		await storage.deleteAll();
		return Response.json(await programs[path.slice(1)]().catch((e) => e.name + ": " + e.message));`))
	for i, want := range wants {
		_, got, err := o.Call("POST", fmt.Sprintf("/%d", i), "")
		if err != nil || got != want {
			t.Errorf("%s\n\tgives %s, %v\n\twant  %s", strings.Split(programs.String(), "async () => {")[i+1], got, err, want)
		}
	}
}

// Acknowledged rows survive eviction. An abort discards both the rows and the keys of the current
// batch.
func TestSQLOutlivesTheObject(t *testing.T) {
	o := startObject(t, Config{}, `export class Thing {
		constructor(ctx) {
			this.ctx = ctx;
			ctx.storage.sql.exec("CREATE TABLE IF NOT EXISTS visits (path TEXT)");
		}
		fetch(request) {
			const { sql, kv } = this.ctx.storage, path = new URL(request.url).pathname;
			sql.exec("INSERT INTO visits VALUES (?)", path);
			kv.put("visits", (kv.get("visits") ?? 0) + 1);
			if (path === "/abort") this.ctx.abort("enough");
			return Response.json([kv.get("visits"), ...sql.exec("SELECT path FROM visits").raw().toArray().flat()]);
		}
	}`)
	expectResponse(t, o, "/a", `[1,"/a"]`)
	o.Crash()
	expectResponse(t, o, "/b", `[2,"/a","/b"]`)
	if _, _, err := o.Call("POST", "/abort", ""); err == nil {
		t.Error("a call that aborted got a response")
	}
	expectResponse(t, o, "/c", `[3,"/a","/b","/c"]`)
}

// The time spent in an SQL statement counts toward the script's CPU limit.
func TestSQLCountsAsCPUTime(t *testing.T) {
	b := bundleOf(classWithFetch(`try { this.storage.sql.exec("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) SELECT count(*) FROM n") } catch {}
		return new Response()`), "Thing")
	b.CPUMillis = 200 // not Config.CPU, which would also limit the time to load the script
	o := actortest.NewObject(t, loadBundle(t, Config{}, b).Classes()["Thing"], nil)
	if _, _, err := o.Call("POST", "/", ""); !errors.Is(err, ErrCPU) {
		t.Errorf("an endless statement = %v, want ErrCPU", err)
	}
}

func TestPrivateTables(t *testing.T) {
	runtime := New(Config{VMs: 1, Workers: 1})
	t.Cleanup(runtime.Close)
	for list, good := range map[string]bool{`["a", "b"]`: true, `"a"`: false, `["a", 1]`: false, `new Set(["a"])`: false, `null`: false} {
		script, err := runtime.Load(t.Context(), bundleOf(`export class Thing { static privateTables = `+list+` }`, "Thing"), LoadOptions{})
		if (err == nil) != good || good && fmt.Sprint(script.Classes()["Thing"].PrivateTables) != "[a b]" {
			t.Errorf("Load with privateTables = %s: %v, want it taken: %t", list, err, good)
		}
	}
}
