package deployments

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// ErrOrphanedObjects rejects a version that would not find the existing objects of a class.
var ErrOrphanedObjects = errors.New("existing objects would become unreachable")

// CheckMigrations verifies that next finds the objects of every class of current, under the name that
// its new migrations give the class, unless they delete it. A migration is new if current does not
// have its tag, so editing an applied migration neither renames nor deletes a class.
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

// migratedName follows a class through migrations. kept is false if one of them deletes it.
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

// CheckRollback is like [CheckMigrations], but also accepts a return to an earlier point in the
// migration history of current.
func CheckRollback(current, next *bundle.Bundle) error {
	n := len(next.Migrations)
	if n == 0 || n <= len(current.Migrations) && reflect.DeepEqual(current.Migrations[:n], next.Migrations) {
		return nil
	}
	return CheckMigrations(current, next)
}
