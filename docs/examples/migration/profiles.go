// Package migration shows a class that has changed its data format and its name. See
// docs/guides/classes.md.
package migration

import (
	"context"
	"errors"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
)

// Person is the value of the key "person".
type Person struct {
	First string `json:"first"`
	Last  string `json:"last"`
}

type profile struct{ state actor.State }

func newProfile(_ context.Context, state actor.State) (*profile, error) { return &profile{state}, nil }

func (p *profile) show(ctx context.Context, _ struct{}) (Person, error) {
	person, _, err := actor.Get[Person](ctx, p.state.Storage(), "person")
	return person, err
}

func (p *profile) rename(ctx context.Context, to Person) (Person, error) {
	return to, actor.Put(ctx, p.state.Storage(), "person", to)
}

// Class returns version 1 of the Profile class.
func Class() actor.Class {
	class := actor.ClassOf(newProfile, actor.Method("show", (*profile).show), actor.Method("rename", (*profile).rename))
	class.Version, class.Migrate = 1, migrate
	return class
}

// migrate upgrades from version 0, which stored the full name as one string.
func migrate(ctx context.Context, state actor.State, _ int) error {
	storage := state.Storage()
	name, ok, err := actor.Get[string](ctx, storage, "name")
	if err != nil || !ok {
		return err
	}
	first, last, _ := strings.Cut(name, " ")
	_, err = storage.Delete(ctx, "name")
	return errors.Join(err, actor.Put(ctx, storage, "person", Person{First: first, Last: last}))
}

// Classes registers the Profile class under its new name, Member.
func Classes() map[string]actor.Class {
	members := Class()
	members.IDName = "Profile" // the original name, which keeps the object IDs
	return map[string]actor.Class{"Member": members}
}
