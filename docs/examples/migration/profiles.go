// Package migration is the example of docs/guides/classes.md: a class that has changed what it
// stores, and its name.
package migration

import (
	"context"
	"errors"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
)

// Person is what a profile stores under "person".
type Person struct {
	First string `json:"first"`
	Last  string `json:"last"`
}

type profile struct{ state actor.State }

func start(_ context.Context, state actor.State) (*profile, error) { return &profile{state}, nil }

func (p *profile) show(ctx context.Context, _ struct{}) (Person, error) {
	person, _, err := actor.Get[Person](ctx, p.state.Storage(), "person")
	return person, err
}

func (p *profile) rename(ctx context.Context, to Person) (Person, error) {
	return to, actor.Put(ctx, p.state.Storage(), "person", to)
}

// Class returns the class of profiles.
func Class() actor.Class {
	class := actor.ClassOf(start, actor.Method("show", (*profile).show), actor.Method("rename", (*profile).rename))
	class.Version, class.Migrate = 1, migrate
	return class
}

// migrate brings a profile to version 1. Version 0 had the name in one piece.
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

// Classes returns the classes of a program in which profiles are called members now.
func Classes() map[string]actor.Class {
	members := Class()
	members.IDName = "Profile" // their first name: the objects stay the same
	return map[string]actor.Class{"Member": members}
}
