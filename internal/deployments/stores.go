package deployments

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/builtin"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

var (
	// errMigrationFailed means that a D1 migration was rolled back. Retrying it is useless.
	errMigrationFailed = errors.New("the migration failed and was rolled back")
	// errDatabaseUnavailable means that a D1 migration may or may not be applied. Retrying it is safe.
	errDatabaseUnavailable = errors.New("the database did not respond")
)

// migrationTimeout limits the wait for one D1 migration.
const migrationTimeout = time.Minute

// MigrationReport describes a D1 migration that a deployment has applied, or skipped although its
// file has changed.
type MigrationReport struct {
	Binding  string `json:"binding"`
	Database string `json:"database"`
	Name     string `json:"name"`
	Edited   bool   `json:"edited,omitempty"` // skipped, because another text was applied under this name
}

// migrateDatabases applies the bundle's pending D1 migrations in order. It stops at the first error,
// and the migrations before that one stay applied.
func (h *ScriptHost) migrateDatabases(ctx context.Context, b *bundle.Bundle) (reports []MigrationReport, err error) {
	for _, store := range b.Stores {
		for _, m := range store.Migrations {
			ctx, cancel := context.WithTimeout(ctx, migrationTimeout)
			result, err := builtin.Migrate(ctx, h.node.Object(builtin.D1ClassName, store.ID), b.Script, store.MigrationsTable, m)
			cancel()
			if err != nil {
				kind := errDatabaseUnavailable
				if _, failed := errors.AsType[*builtin.OperationError](err); failed {
					kind = errMigrationFailed
				}
				return reports, fmt.Errorf("apply %s to %s: %w: %w", m.Name, store.Binding, kind, err)
			}
			if result.Applied || result.Edited {
				reports = append(reports, MigrationReport{Binding: store.Binding, Database: store.ID, Name: m.Name, Edited: result.Edited})
			}
			if result.Edited {
				h.log.Warn("a D1 migration was edited after it was applied; the change is ignored, so put it in a new file",
					"script", b.Script, "database", store.ID, "migration", m.Name)
			}
			if result.Applied {
				h.log.Info("D1 migration applied", "script", b.Script, "database", store.ID, "migration", m.Name)
			}
		}
	}
	return reports, nil
}
