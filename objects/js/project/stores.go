package project

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

type kvBinding struct {
	Binding string `json:"binding"`
	ID      string `json:"id"`

	// These keys concern Wrangler's previews, and are ignored.
	PreviewID          string `json:"preview_id"`
	Remote             bool   `json:"remote"`
	ExperimentalRemote bool   `json:"experimental_remote"`
}

type d1Binding struct {
	Binding         string `json:"binding"`
	ID              string `json:"database_id"`
	Name            string `json:"database_name"`
	MigrationsDir   string `json:"migrations_dir"`
	MigrationsTable string `json:"migrations_table"`

	// These keys concern Wrangler's previews, and are ignored.
	PreviewID          string `json:"preview_database_id"`
	Remote             bool   `json:"remote"`
	ExperimentalRemote bool   `json:"experimental_remote"`
}

// collectStores adds the KV namespaces and D1 databases to the bundle. A store without an ID is
// named after the project and the binding.
func (p *Project) collectStores(built *BuildResult) error {
	b := built.Bundle
	for _, kv := range p.settings.KVNamespaces {
		b.Stores = append(b.Stores, bundle.Store{Binding: kv.Binding, Kind: bundle.StoreKV, ID: cmp.Or(kv.ID, b.Script+"."+kv.Binding)})
	}
	for _, d1 := range p.settings.D1Databases {
		store := bundle.Store{Binding: d1.Binding, Kind: bundle.StoreD1, ID: cmp.Or(d1.ID, d1.Name, b.Script+"."+d1.Binding)}
		dir := p.migrationsDir(d1)
		var err error
		if store.Migrations, err = readMigrations(dir, built); err != nil {
			return fmt.Errorf("read the migrations of %s: %w", d1.Binding, err)
		}
		if len(store.Migrations) > 0 && d1.MigrationsDir == "" && len(p.settings.D1Databases) > 1 {
			store.Migrations = nil // they may be meant for another of the databases
			claims := func(other d1Binding) bool { return other.MigrationsDir != "" && p.migrationsDir(other) == dir }
			if !slices.ContainsFunc(p.settings.D1Databases, claims) {
				built.Warnings = append(built.Warnings, fmt.Sprintf("the files in %s are not applied to %s, because the project has "+
					"several D1 databases: set migrations_dir for the one that they are meant for", dir, d1.Binding))
			}
		}
		if len(store.Migrations) > 0 {
			store.MigrationsTable = cmp.Or(d1.MigrationsTable, "d1_migrations")
		} else if d1.MigrationsDir != "" {
			built.Warnings = append(built.Warnings, fmt.Sprintf("%s has no migrations: there are no .sql files in %s", d1.Binding, dir))
		}
		b.Stores = append(b.Stores, store)
	}
	return nil
}

func (p *Project) migrationsDir(d1 d1Binding) string {
	if filepath.IsAbs(d1.MigrationsDir) {
		return filepath.Clean(d1.MigrationsDir)
	}
	return filepath.Join(p.dir, cmp.Or(d1.MigrationsDir, "migrations"))
}

// readMigrations returns the SQL files of a directory, ordered by their leading number and then by
// name. It adds them to the build's inputs.
func readMigrations(dir string, built *BuildResult) (migrations []bundle.SQLMigration, err error) {
	built.Files = append(built.Files, dir) // its time changes when a file is added
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if e.IsDir() || filepath.Ext(e.Name()) != ".sql" {
			continue
		}
		file := filepath.Join(dir, e.Name())
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		if !utf8.Valid(text) {
			return nil, fmt.Errorf("%s is not valid UTF-8", file)
		}
		built.Files = append(built.Files, file)
		migrations = append(migrations, bundle.SQLMigration{Name: e.Name(), SQL: strings.TrimPrefix(string(text), "\ufeff")})
	}
	number := func(m bundle.SQLMigration) uint64 {
		n, err := strconv.ParseUint(strings.TrimSuffix(m.Name, strings.TrimLeft(m.Name, "0123456789")), 10, 64)
		if err != nil {
			return 1<<64 - 1
		}
		return n
	}
	slices.SortStableFunc(migrations, func(a, b bundle.SQLMigration) int { return cmp.Compare(number(a), number(b)) })
	return migrations, nil
}
