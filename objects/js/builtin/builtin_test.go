package builtin

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/holdfast-dev/holdfast/actor/actortest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// expect calls an operation and checks that the response contains want.
func expect(t *testing.T, o *actortest.Object, operation, request, want string) {
	t.Helper()
	if _, got, err := o.Call(http.MethodPost, "/"+operation, request); err != nil || !strings.Contains(got, want) {
		t.Errorf("%s %.200s = %.200q, %v, want %q", operation, request, got, err, want)
	}
}

func TestKVExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := actortest.NewObject(t, KVClass(), nil)
		expect(t, kv, "put", `{"key":"late","ttl":600}`+"\nv", "{}")
		for i := range expiredPerAlarm + 5 {
			expect(t, kv, "put", fmt.Sprintf(`{"key":"a/%d","ttl":60}`, i), "{}")
		}
		expect(t, kv, "put", `{"key":"a/0"}`+"\nkept", "{}")
		expect(t, kv, "put", `{"key":"a/1","ttl":120}`+"\nextended", "{}")
		time.Sleep(59 * time.Second)
		expect(t, kv, "get", `{"keys":["a/2"]}`, `"bytes":0`)
		kv.Crash()
		time.Sleep(30 * time.Second)
		expect(t, kv, "get", `{"keys":["a/0","a/1","a/2"]}`, "null]}\nkeptextended")
		if got := len(kv.Stored()); got != 2+3+3 {
			t.Errorf("%d keys are stored, want those of a/0, a/1 and late", got)
		}
		time.Sleep(time.Hour)
		if _, set := kv.Alarm(); set || len(kv.Stored()) != 2 {
			t.Errorf("after an hour the alarm is set (%t) or more than a/0 is stored: %q", set, kv.Stored())
		}
	})
}

func TestKVQuotaKeepsTheOldValue(t *testing.T) {
	class := KVClass()
	class.StorageBytes = 1000
	kv := actortest.NewObject(t, class, nil)
	expect(t, kv, "put", `{"key":"k","metadata":"1"}`+"\nold", "{}")
	expect(t, kv, "put", `{"key":"k"}`+"\n"+strings.Repeat("x", 2000), "storage quota")
	expect(t, kv, "get", `{"keys":["k"]}`, `"metadata":"1","bytes":3}]}`+"\nold")
}

func TestD1Migration(t *testing.T) {
	d1 := actortest.NewObject(t, D1Class(), nil)
	migrate := func(name, sql string) string { return fmt.Sprintf(`{"table":"a \"b\"","name":%q,"sql":%q}`, name, sql) }
	rows := strings.Repeat("INSERT INTO t VALUES ('"+strings.Repeat("x", 1000)+"');\n", 150) // more than one query may have
	d1.LoseNextBatch()
	if _, _, err := d1.Call(http.MethodPost, "/migrate", migrate("1", "CREATE TABLE t (v)")); err == nil {
		t.Error("a lost migration got a response")
	}
	expect(t, d1, "migrate", migrate("1", "BEGIN TRANSACTION; CREATE TABLE t (v); "+rows+" COMMIT; -- done"), `"applied":true`)
	expect(t, d1, "migrate", migrate("1", rows), `{"edited":true}`)
	expect(t, d1, "migrate", migrate("2", "DELETE FROM t; DROP TABLE u"), `no such table: u: SQLITE_ERROR, in the statement \"DROP TABLE u\"`)
	expect(t, d1, "query", `{"statements":[{"sql":"SELECT count(*) FROM t"}]}`, `"rows":[[150]]`)
	expect(t, d1, "migrate", migrate("2", "-- not written yet"), `{}`)
	expect(t, d1, "migrate", migrate("2", "DELETE FROM t"), `{"applied":true}`)
	expect(t, d1, "migrate", migrate("2", "DELETE FROM t"), `{}`)
}

func TestD1PragmasEndWithTheirBatch(t *testing.T) {
	d1 := actortest.NewObject(t, D1Class(), nil)
	query := func(sql string) string { return fmt.Sprintf(`{"statements":[{"sql":%q}]}`, sql) }
	expect(t, d1, "query", query(`CREATE TABLE t (v CHECK (v > 0))`), "results")
	expect(t, d1, "query", query(`PRAGMA ignore_check_constraints = on; INSERT INTO t VALUES (0)`), "results")
	expect(t, d1, "query", query(`INSERT INTO t VALUES (0)`), "CHECK constraint failed")
	expect(t, d1, "query", query(`pragma "CASE_SENSITIVE_LIKE" = on; SELECT 'a' LIKE 'A'`), `"rows":[[0]]`)
	expect(t, d1, "query", query(`SELECT 'a' LIKE 'A'`), `"rows":[[1]]`)
	settings := map[string]int{"foreign_keys": 1, "legacy_alter_table": 0, "recursive_triggers": 0, "reverse_unordered_selects": 0}
	for name, initial := range settings {
		expect(t, d1, "query", query("PRAGMA "+name), fmt.Sprintf(`"rows":[[%d]]`, initial))
		expect(t, d1, "query", query(fmt.Sprintf("PRAGMA %s = %d", name, 1-initial)), "results")
		expect(t, d1, "query", query("PRAGMA "+name), fmt.Sprintf(`"rows":[[%d]]`, initial))
	}
}

// A violation of a deferred constraint is found only when the transaction ends.
func TestD1DeferredConstraint(t *testing.T) {
	d1 := actortest.NewObject(t, D1Class(), nil)
	expect(t, d1, "query", `{"statements":[{"sql":"CREATE TABLE t (id PRIMARY KEY, up REFERENCES t DEFERRABLE INITIALLY DEFERRED)"}]}`, "results")
	expect(t, d1, "query", `{"statements":[{"sql":"INSERT INTO t VALUES (1, 2)"}]}`, "FOREIGN KEY")
	expect(t, d1, "query", `{"statements":[{"sql":"SELECT count(*) FROM t"}]}`, `"rows":[[0]]`)
}

func TestSplitStatements(t *testing.T) {
	const trigger = "create trigger x after insert on t begin select case 1 when 1 then 2 end; delete from t; /* ; */ end"
	for script, want := range map[string][]string{
		" ;; -- a; b\n /* c; ":              nil,
		"a; b":                              {"a", "b"},
		"a ';''' \";\" `;` [;] -- ;\n b; c": {"a ';''' \";\" `;` [;] -- ;\n b", "c"},
		"begin; " + trigger + "; a; END;":   {trigger, "a"},
		"CREATE TABLE trigger (a); b":       {"CREATE TABLE trigger (a)", "b"},
	} {
		var got []string
		for _, s := range splitStatements(script) {
			got = append(got, s.SQL)
		}
		if !slices.Equal(got, want) {
			t.Errorf("splitStatements(%q) = %q, want %q", script, got, want)
		}
	}
}

// No request may crash a store or get an unreadable response.
func FuzzOperations(f *testing.F) {
	for i, seed := range []string{
		`{"keys":["k"]}`, `{"key":"k","ttl":60,"metadata":"{}"}` + "\nv", `{"key":"k"}`, `{"cursor":"aw==","limit":1}`,
		`{"statements":[{"sql":"SELECT ?, ?, ?","params":[[1],null,{}]}]}`, `{"table":"m","name":"1","sql":"CREATE TRIGGER '; /*"}`,
	} {
		f.Add(uint8(i), seed)
	}
	f.Fuzz(func(t *testing.T, number uint8, body string) {
		operations := []string{"/get", "/put", "/delete", "/list", "/query", "/migrate"}
		class, i := KVClass(), int(number)%len(operations)
		if i >= 4 {
			class = D1Class()
		}
		_, response, err := actortest.NewObject(t, class, nil).Call(http.MethodPost, operations[i], body)
		if m := ParseMessage([]byte(response)); err != nil || !bytes.HasPrefix(m.JSON, []byte("{")) || string(m.Bytes()) != response {
			t.Errorf("%s %q = %q, %v", operations[i], body, response, err)
		}
	})
}
