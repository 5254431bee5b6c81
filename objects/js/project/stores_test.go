package project

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// buildFiles builds a project that has the given settings and files, and an empty main module.
func buildFiles(t *testing.T, settings string, files map[string]string, options Options) (*BuildResult, error) {
	t.Helper()
	dir := t.TempDir()
	all := map[string]string{
		"wrangler.json": `{"name": "app", "main": "index.js", "compatibility_date": "2026-12-01", ` + settings + `}`, "index.js": "export {}",
	}
	for _, group := range []map[string]string{all, files} {
		for name, text := range group {
			file := filepath.Join(dir, name)
			if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	p, err := Read(dir, options)
	if err != nil {
		return nil, err
	}
	return p.Build(t.Context())
}

func TestStores(t *testing.T) {
	built, err := buildFiles(t, `"kv_namespaces": [{"binding": "A", "id": "1f", "preview_id": "2f"}, {"binding": "B"}],
		"d1_databases": [
			{"binding": "C", "database_id": "3f", "database_name": "c", "migrations_dir": "migrations"},
			{"binding": "D", "database_name": "d", "migrations_dir": "sql", "migrations_table": "history"}
		]`,
		map[string]string{"migrations/10_b.sql": "b", "migrations/9_a.sql": "\ufeffa", "migrations/notes.txt": "", "sql/x.sql": "x"}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	want := []bundle.Store{
		{Binding: "A", Kind: bundle.StoreKV, ID: "1f"},
		{Binding: "B", Kind: bundle.StoreKV, ID: "app.B"},
		{
			Binding: "C", Kind: bundle.StoreD1, ID: "3f", MigrationsTable: "d1_migrations",
			Migrations: []bundle.SQLMigration{{Name: "9_a.sql", SQL: "a"}, {Name: "10_b.sql", SQL: "b"}},
		},
		{Binding: "D", Kind: bundle.StoreD1, ID: "d", MigrationsTable: "history", Migrations: []bundle.SQLMigration{{Name: "x.sql", SQL: "x"}}},
	}
	if !reflect.DeepEqual(built.Bundle.Stores, want) {
		t.Errorf("Stores = %+v, want %+v", built.Bundle.Stores, want)
	}
	if !slices.ContainsFunc(built.Files, func(file string) bool { return filepath.Base(file) == "x.sql" }) {
		t.Errorf("a change of a migration does not cause a rebuild: the inputs are %q", built.Files)
	}
	if _, err := buildFiles(t, `"kv_namespaces": [{"binding": "A"}], "d1_databases": [{"binding": "A"}]`, nil, Options{}); err == nil {
		t.Error("two bindings with one name were built")
	}
}

func TestDefaultMigrationsDirectory(t *testing.T) {
	for _, test := range []struct {
		databases, migrated string
		warnings            int
	}{
		{`{"binding": "A"}`, "A", 0},
		{`{"binding": "A"}, {"binding": "B"}`, "", 2},
		{`{"binding": "A"}, {"binding": "B", "migrations_dir": "./migrations/"}`, "B", 0},
	} {
		built, err := buildFiles(t, `"d1_databases": [`+test.databases+`]`, map[string]string{"migrations/1.sql": "DROP TABLE t"}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		migrated := ""
		for _, store := range built.Bundle.Stores {
			migrated += strings.Repeat(store.Binding, len(store.Migrations))
		}
		if migrated != test.migrated || strings.Count(strings.Join(built.Warnings, "\n"), "set migrations_dir") != test.warnings {
			t.Errorf("%+v: %q has migrations, with the warnings %q", test, migrated, built.Warnings)
		}
	}
}

func TestMigrationsAfterViteBuild(t *testing.T) {
	for _, test := range []struct{ name, written, generated, want string }{
		{"default", ``, ``, "default"},
		{"default, rewritten", ``, `../../migrations`, "default"},
		{"copied", `db`, `db`, "db"},
		{"rewritten", `db`, `../../db`, "db"},
		{"missing", `none`, `none`, "migrations_dir of DB"},
		{"missing, rewritten", `none`, `../../none`, "migrations_dir of DB"},
	} {
		database := func(dir string) string {
			return `"d1_databases": [{"binding": "DB", "migrations_dir": "` + dir + `"}]`
		}
		built, err := buildFiles(t, database(test.written), map[string]string{
			".wrangler/deploy/config.json": `{"configPath": "../../dist/app/wrangler.json"}`,
			"dist/app/wrangler.json": `{"name": "app", "main": "index.js", "userConfigPath": "/elsewhere/wrangler.json", ` +
				database(test.generated) + `}`,
			"dist/app/index.js": "export {}", "migrations/1.sql": "default", "db/1.sql": "db",
		}, Options{})
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(built.Bundle.Stores[0].Migrations)
		}
		if !strings.Contains(got, " "+test.want) {
			t.Errorf("%s: got %s, want %s", test.name, got, test.want)
		}
	}
}

func TestTriggers(t *testing.T) {
	built, err := buildFiles(t, `"triggers": {"crons": ["0 * * * MON"]}`, nil, Options{})
	if err != nil || !slices.Equal(built.Bundle.Crons, []string{"0 * * * MON"}) {
		t.Errorf("Build() = %+v, %v, want one trigger", built, err)
	}
	const want = `wrangler.json:1: triggers.crons.0: cron expression "0 * * * 0": invalid day of week "0": want 1 (Sunday) to 7`
	if _, err := buildFiles(t, `"triggers": {"crons": ["0 * * * 0"]}`, nil, Options{}); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the error is %v, want %s", err, want)
	}
}

func TestServices(t *testing.T) {
	built, err := buildFiles(t, `"services": [{"binding": "A", "service": "api", "environment": "test", "entrypoint": "E", "props": {"n": 1}}]`, nil, Options{})
	want := []bundle.Service{{Binding: "A", Script: "api-test", Entrypoint: "E", Props: []byte(`{"n":1}`)}}
	if err != nil || !reflect.DeepEqual(built.Bundle.Services, want) {
		t.Errorf("Build() = %+v, %v, want the services %+v", built, err, want)
	}
	for _, test := range []struct {
		settings             string
		development, private bool
	}{
		{`"workers_dev": false`, false, true},
		{`"workers_dev": false`, true, false},
		{`"workers_dev": false, "route": "example.com/*"`, false, false},
		{`"workers_dev": true`, false, false},
	} {
		if built, err := buildFiles(t, test.settings, nil, Options{Development: test.development}); err != nil || built.Bundle.Private != test.private {
			t.Errorf("%+v: Build() = %+v, %v", test, built, err)
		}
	}
}
