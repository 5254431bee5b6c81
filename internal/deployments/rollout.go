package deployments

import (
	"context"
	"hash/fnv"
	"net/http"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
)

// rollout is the running code of a project: one release, or two with the same classes during a
// gradual rollout.
type rollout struct {
	release *release
	stable  *release // nil unless the rollout is gradual
	percent int      // share of release in a gradual rollout
}

// releaseFor selects the release for an object ID or a request key. Raising the percentage never
// moves a key back to the stable release.
func (r rollout) releaseFor(key []byte) *release {
	if r.stable == nil {
		return r.release
	}
	h := fnv.New64a()
	_, _ = h.Write(key) // never fails
	if int(h.Sum64()%100) < r.percent {
		return r.release
	}
	return r.stable
}

// classes returns the project's classes by their qualified names.
func (r rollout) classes() map[string]actor.Class {
	classes := r.release.script.Classes()
	if r.stable == nil {
		return classes
	}
	for name, older := range r.stable.script.Classes() {
		newer := classes[name]
		either := newer
		either.HandlerTimeout = max(newer.HandlerTimeout, older.HandlerTimeout)
		either.PrivateTables = slices.Concat(newer.PrivateTables, older.PrivateTables)
		if older.Alias == "" { // the stable version relies on its Worker for access control
			either.Alias = ""
		}
		either.New = func(ctx context.Context, state actor.State) (http.Handler, error) {
			if id := state.ID(); r.releaseFor(id[:]) == r.stable {
				return older.New(ctx, state)
			}
			return newer.New(ctx, state)
		}
		classes[name] = either
	}
	return classes
}
