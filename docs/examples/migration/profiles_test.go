package migration

import (
	"context"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
)

// setName writes the format of version 0.
func (p *profile) setName(ctx context.Context, name string) (string, error) {
	return name, actor.Put(ctx, p.state.Storage(), "name", name)
}

func TestMigrate(t *testing.T) {
	old := actor.ClassOf(newProfile, actor.Method("name", (*profile).setName))
	o := actortest.NewObject(t, old, nil)
	if _, _, err := o.Call("POST", "/name", `"Ada Lovelace"`); err != nil {
		t.Fatal(err)
	}
	o.Upgrade(Class())
	if _, response, err := o.Call("POST", "/show", "{}"); response != `{"first":"Ada","last":"Lovelace"}`+"\n" {
		t.Errorf("after the migration: %s, %v", response, err)
	}
}

func TestMembersAreProfiles(t *testing.T) {
	before := actortest.NewNode(t, map[string]actor.Class{"Profile": Class()}).Object("Profile", "ada")
	if after := actortest.NewNode(t, Classes()).Object("Member", "ada"); after.ID() != before.ID() {
		t.Errorf("the member has the ID %s, want that of the profile, %s", after.ID(), before.ID())
	}
}
