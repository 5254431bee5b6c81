package bundle

import (
	"errors"
	"fmt"
	"unicode/utf8"
)

// StoreKind is the kind of a Store.
type StoreKind string

// Kinds of stores.
const (
	StoreKV StoreKind = "kv" // a KV namespace
	StoreD1 StoreKind = "d1" // a D1 database
)

// maxStoreIDBytes limits Store.ID.
const maxStoreIDBytes = 256

// Store makes a KV namespace or D1 database available in env.
type Store struct {
	Binding string    `json:"binding"`
	Kind    StoreKind `json:"kind"`
	// ID is the name of the object that holds the data. Bindings of one kind with the same ID share
	// their data, even across scripts.
	ID string `json:"id"`
	// Migrations are applied to a D1 database, in order, before the bundle runs. MigrationsTable
	// names the table that lists those already applied.
	Migrations      []SQLMigration `json:"migrations,omitempty"`
	MigrationsTable string         `json:"migrationsTable,omitempty"`
}

// SQLMigration is a file of SQL statements. A database identifies it by its name alone.
type SQLMigration struct {
	Name string `json:"name"`
	SQL  string `json:"sql"`
}

func (s *Store) check() error {
	errs := []error{checkIdentifier("binding", s.Binding)}
	if s.Kind != StoreKV && s.Kind != StoreD1 {
		errs = append(errs, fmt.Errorf("binding %s has the unknown kind %q", s.Binding, s.Kind))
	}
	if s.ID == "" || len(s.ID) > maxStoreIDBytes || !utf8.ValidString(s.ID) {
		errs = append(errs, fmt.Errorf("binding %s: want an ID of 1 to %d bytes of UTF-8", s.Binding, maxStoreIDBytes))
	}
	if len(s.Migrations) > 0 && (s.Kind != StoreD1 || s.MigrationsTable == "") {
		errs = append(errs, fmt.Errorf("binding %s: migrations need a D1 database and a table", s.Binding))
	}
	return errors.Join(errs...)
}
