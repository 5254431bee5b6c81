package secrets

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/cluster"
)

// A project is a JSON object in the metadata entry with ProjectPrefix and its name. Its field projectField is a Set.
const (
	ProjectPrefix = "project/"
	projectField  = "secrets"
)

// Needed names the keys of a project's secrets.
type Needed struct {
	Project      string   `json:"project"`
	Fingerprints []string `json:"fingerprints"` // see Set.Fingerprints
}

func (n Needed) String() string {
	return fmt.Sprintf("the secrets of project %s need the key with the fingerprint %s", n.Project, strings.Join(n.Fingerprints, " or "))
}

// Rekey encrypts the secrets in a seed with keys.Current, as far as any of the keys decrypts them. It
// returns the projects that are left with unreadable secrets.
func Rekey(seed *cluster.Seed, keys Keys) (unreadable []Needed, err error) {
	for _, name := range slices.Sorted(maps.Keys(seed.Metadata.ByName)) {
		var fields map[string]json.RawMessage
		var s Set
		project, ok := strings.CutPrefix(name, ProjectPrefix)
		if !ok || json.Unmarshal(seed.Metadata.ByName[name].Body, &fields) != nil || json.Unmarshal(fields[projectField], &s) != nil {
			continue // not a project, or one without secrets
		}
		// A retired key must not keep decrypting the secrets, so this differs from Reencrypt.
		plain, left := s.decryptAll(keys.all())
		if len(left) > 0 {
			unreadable = append(unreadable, Needed{Project: project, Fingerprints: s.Fingerprints})
		}
		if len(plain) == 0 || len(keys.Retired) == 0 {
			continue
		}
		s.seal(keys.Current, keys.Fingerprints, plain, left)
		if fields[projectField], err = json.Marshal(s); err != nil {
			return nil, err
		}
		body, err := json.Marshal(fields)
		if err != nil {
			return nil, err
		}
		seed.SetMetadata(name, body)
	}
	return unreadable, nil
}
