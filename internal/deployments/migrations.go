package deployments

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// ErrOrphanedObjects rejects a version that would not find the existing objects of a class.
var ErrOrphanedObjects = errors.New("existing objects would become unreachable")

// CheckMigrations verifies that existing objects stay reachable when the next bundle replaces the
// current one. Each class must keep its object IDs, even if it is renamed, unless a new migration
// deletes the class. A migration is new only if its tag is new. Editing an applied migration
// therefore cannot rename or delete a class.
func CheckMigrations(current, next *bundle.Bundle) error {
	added := slices.DeleteFunc(slices.Clone(next.Migrations), func(m bundle.Migration) bool {
		return slices.ContainsFunc(current.Migrations, func(applied bundle.Migration) bool { return applied.Tag == m.Tag })
	})
	before, after := current.IDNames(), next.IDNames()
	for _, class := range current.Classes() {
		if name, kept := migratedName(class, added); kept && after[name] != before[class] {
			return fmt.Errorf("class %s: %w. Keep applied migrations unchanged, and add one with a new tag and "+
				"renamed_classes or deleted_classes. To return to an earlier version, use 'holdfast rollback'", class, ErrOrphanedObjects)
		}
	}
	return nil
}

// migratedName returns a class's name after the migrations. kept is false if they delete the class.
func migratedName(class string, migrations []bundle.Migration) (name string, kept bool) {
	for _, m := range migrations {
		for _, rename := range m.Renamed {
			if rename.From == class {
				class = rename.To
			}
		}
		if slices.Contains(m.Deleted, class) {
			return "", false
		}
	}
	return class, true
}

// CheckRollback is like [CheckMigrations], but also accepts a bundle whose migrations are a prefix
// of the current bundle's migrations.
func CheckRollback(current, next *bundle.Bundle) error {
	n := len(next.Migrations)
	if n == 0 || n <= len(current.Migrations) && reflect.DeepEqual(current.Migrations[:n], next.Migrations) {
		return nil
	}
	return CheckMigrations(current, next)
}

// scriptEntry returns the name of the cluster metadata entry that holds the appliedMigrations of a project.
func scriptEntry(b *bundle.Bundle) string { return "script/" + b.Script }

// appliedMigrations is the part of a bundle file that determines object IDs. A node that restarts
// with a new file has no other record of the bundle that ran before.
type appliedMigrations struct {
	Format     int                `json:"format"`
	Script     string             `json:"script"`
	Objects    []bundle.Binding   `json:"objects"`
	Migrations []bundle.Migration `json:"migrations"`
}

// checkAppliedMigrations applies [CheckRollback] to the recorded bundle and b, and returns the
// metadata entry. It accepts b if there is no readable record of the same project. It uses this
// node's copy of the metadata, so it needs no quorum.
func checkAppliedMigrations(node *cluster.Node, b *bundle.Bundle) (entry cluster.Metadata, err error) {
	metadata, _ := node.Metadata()
	entry = metadata[scriptEntry(b)]
	var last appliedMigrations
	if json.Unmarshal(entry.Body, &last) == nil && last.Format == formatVersion {
		err = CheckRollback(&bundle.Bundle{Script: last.Script, Objects: last.Objects, Migrations: last.Migrations}, b)
	}
	return entry, err
}

// recordAppliedMigrations makes b the recorded bundle, if it passes checkAppliedMigrations.
func recordAppliedMigrations(ctx context.Context, node *cluster.Node, b *bundle.Bundle) error {
	entry, err := checkAppliedMigrations(node, b)
	if err != nil {
		return err
	}
	body, err := json.Marshal(appliedMigrations{formatVersion, b.Script, b.Objects, b.Migrations})
	if err != nil || bytes.Equal(body, entry.Body) {
		return err
	}
	return node.WriteMetadata(ctx, scriptEntry(b), entry.Revision, body)
}
