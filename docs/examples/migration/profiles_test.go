package migration

import (
	"context"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/actor/host"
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
	n := actortest.New(t, host.Config{Classes: Classes()})
	if target := n.Target("Member", "ada"); target.Class != "Profile" {
		t.Errorf("members have the IDs of class %s, want those of Profile", target.Class)
	}
}
