package deployments

import (
	"testing"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

func TestCheckMigrations(t *testing.T) {
	type history = []bundle.Migration
	create := func(tag string, classes ...string) bundle.Migration { return bundle.Migration{Tag: tag, New: classes} }
	rename := func(tag, from, to string) bundle.Migration {
		return bundle.Migration{Tag: tag, Renamed: []bundle.ClassRename{{From: from, To: to}}}
	}
	v1, v2 := create("v1", "A", "X"), rename("v2", "A", "B")
	for name, c := range map[string]struct {
		next             history
		deploy, rollback bool
	}{
		"unchanged":              {history{v1, v2}, true, true},
		"renamed":                {history{v1, v2, rename("v3", "B", "C")}, true, true},
		"deleted and recreated":  {history{v1, v2, {Tag: "v3", Deleted: []string{"B"}}, create("v4", "B")}, true, true},
		"added to applied tag":   {history{create("v1", "A", "X", "Y"), v2}, true, true},
		"earlier history":        {history{v1}, false, true},
		"renamed in applied tag": {history{create("v1", "A", "Y"), v2}, false, false},
		"removed in applied tag": {history{create("v1", "A"), v2}, false, false},
		"squashed":               {history{create("all", "B", "X")}, false, false},
		"renamed over a class":   {history{v1, v2, rename("v3", "B", "X")}, false, false},
	} {
		current, next := &bundle.Bundle{Migrations: history{v1, v2}}, &bundle.Bundle{Migrations: c.next}
		deploy, rollback := CheckMigrations(current, next), CheckRollback(current, next)
		if (deploy == nil) != c.deploy || (rollback == nil) != c.rollback {
			t.Errorf("%s: deploy: %v, rollback: %v; want accepted: %t, %t", name, deploy, rollback, c.deploy, c.rollback)
		}
	}
}
