package objects

import (
	"context"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
)

// withUser returns the client's input with the named member set to the authenticated subject, so that
// nobody can act as somebody else. The input of an anonymous client is returned unchanged.
func withUser(ctx context.Context, in jsonObject, name string) jsonObject {
	id := actor.IdentityOf(ctx)
	if id.Anonymous() {
		return in
	}
	others := slices.DeleteFunc(slices.Clone(in), func(m jsonMember) bool { return m.name == name })
	return append(others, jsonMember{name, encode(id.Subject)})
}
