package deployments

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/secrets"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// Limits of a project.
const (
	MaxVersions     = 100 // at this limit, a new version evicts the oldest unused one
	MaxMessageBytes = 500
)

const formatVersion = 1

var (
	errNoVersion        = errors.New("no such version")
	errAmbiguous        = errors.New("ambiguous version prefix")
	errConcurrentDeploy = errors.New("the project was deployed concurrently; check 'holdfast versions' and try again")
	errPercent          = errors.New("invalid rollout percentage")
)

// Project is the replicated state of a project. The zero value is a new project.
type Project struct {
	// Versions are in order of upload.
	Versions []Version        `json:"versions,omitempty"`
	Trial    TrialLoadRequest `json:"trial,omitzero"`
	Deployed Deployment       `json:"deployed,omitzero"`
	// Previous is the version that was fully deployed before the current one, if any.
	Previous string      `json:"previous,omitempty"`
	Secrets  secrets.Set `json:"secrets,omitzero"`
	// Public says which requests belong to the deployed version, in case its bundle cannot be read. It
	// is nil if clients do not reach the project.
	Public *PublicRoutes `json:"public,omitempty"`

	revision uint64 // revision of the metadata entry from which the project was read
}

// PublicRoutes are the routes and classes through which clients may reach a project.
type PublicRoutes struct {
	Routes  []string `json:"routes,omitempty"` // none means all requests
	Classes []string `json:"classes,omitempty"`
}

func publicRoutesOf(b *bundle.Bundle) *PublicRoutes {
	if b.Private {
		return nil
	}
	return &PublicRoutes{Routes: b.Routes, Classes: b.Classes()}
}

// Version is an uploaded and validated bundle.
type Version struct {
	ID      string    `json:"id"` // the bundle's hash: 64 hexadecimal digits
	Created time.Time `json:"created"`
	Message string    `json:"message,omitempty"`
}

// TrialLoadRequest asks all nodes to load a version, without running it, and to report the result.
type TrialLoadRequest struct {
	Number  int    `json:"number"` // increases with each trial
	Version string `json:"version"`
}

// Deployment names the running versions of a project.
type Deployment struct {
	Number  int       `json:"number"` // increases by one with each deployment
	Time    time.Time `json:"time"`
	Version string    `json:"version"`
	// During a gradual rollout, Percent is the share of objects that run Version, and Rest is the
	// version that the other objects run. At other times, both fields are zero.
	Percent int    `json:"percent,omitempty"`
	Rest    string `json:"rest,omitempty"`
}

// stable returns the last version that was deployed to all objects.
func (d Deployment) stable() string { return cmp.Or(d.Rest, d.Version) }

// addVersion appends a version, or moves an existing one to the end. It returns the ID of the
// version that was removed to make room, if any.
func (p *Project) addVersion(v Version) (removed string) {
	p.Versions = slices.DeleteFunc(slices.Clone(p.Versions), func(old Version) bool { return old.ID == v.ID })
	if len(p.Versions) >= MaxVersions {
		oldest := slices.IndexFunc(p.Versions, func(old Version) bool { return !p.inUse(old) })
		removed = p.Versions[oldest].ID
		p.Versions = slices.Delete(p.Versions, oldest, oldest+1)
	}
	p.Versions = append(p.Versions, v)
	return removed
}

// Find returns the version with the given ID prefix.
func (p *Project) Find(id string) (Version, error) {
	var found []Version
	for _, v := range p.Versions {
		if id != "" && strings.HasPrefix(v.ID, strings.ToLower(id)) {
			found = append(found, v)
		}
	}
	switch len(found) {
	case 0:
		return Version{}, fmt.Errorf("%w: %q", errNoVersion, id)
	case 1:
		return found[0], nil
	}
	return Version{}, fmt.Errorf("%w: %q", errAmbiguous, id)
}

func (p *Project) startTrial(v Version) {
	p.Trial = TrialLoadRequest{Number: p.Trial.Number + 1, Version: v.ID}
}

// deploy assigns version v to the given percentage of objects. The other objects keep the stable
// version. It fails if the current deployment number differs from the argument "after".
func (p *Project) deploy(v Version, percent, after int, now time.Time) error {
	full := p.Deployed.stable()
	switch {
	case p.Deployed.Number != after:
		return errConcurrentDeploy
	case percent < 1 || percent > 100:
		return fmt.Errorf("%w %d: want 1 to 100", errPercent, percent)
	case percent < 100 && (full == "" || full == v.ID):
		return fmt.Errorf("%w: there is no other version for the rest of the objects", errPercent)
	}
	next := Deployment{Number: after + 1, Time: now, Version: v.ID}
	if percent < 100 {
		next.Percent, next.Rest = percent, full
	} else if full != v.ID {
		p.Previous = full
	}
	p.Deployed = next
	return nil
}

// putSecret sets or deletes a secret. If the project is deployed, putSecret also increments the
// deployment number, so that clients can wait until the nodes have applied the change.
func (p *Project) putSecret(keys secrets.Keys, name, value string, now time.Time) error {
	if err := p.Secrets.Put(keys, name, value); err != nil {
		return err
	}
	if p.Deployed.Version != "" {
		p.Deployed.Number, p.Deployed.Time = p.Deployed.Number+1, now
	}
	return nil
}

func (p *Project) inUse(v Version) bool {
	return v.ID == p.Deployed.Version || v.ID == p.Deployed.Rest || v.ID == p.Previous
}

type storedProject struct {
	Project

	Format int `json:"format"`
}

func (p *Project) encode() ([]byte, error) {
	if err := p.validate(); err != nil {
		return nil, err
	}
	return json.Marshal(storedProject{*p, formatVersion})
}

// decodeProject reverses encode. Empty data is a new project.
func decodeProject(data []byte) (*Project, error) {
	p := new(storedProject)
	if len(data) == 0 {
		return &p.Project, nil
	}
	if err := json.Unmarshal(data, p); err != nil {
		return nil, fmt.Errorf("deployment: decode: %w", err)
	}
	if p.Format != formatVersion {
		return nil, fmt.Errorf("deployment: the project has format %d, but this node reads format %d: upgrade the node", p.Format, formatVersion)
	}
	return &p.Project, p.validate()
}

func (p *Project) validate() error {
	if len(p.Versions) > MaxVersions {
		return fmt.Errorf("deployment: %d versions exceed the limit of %d", len(p.Versions), MaxVersions)
	}
	known := map[string]bool{"": true}
	for _, v := range p.Versions {
		if !validVersionID(v.ID) || known[v.ID] {
			return fmt.Errorf("deployment: invalid or duplicate version %q", v.ID)
		}
		if len(v.Message) > MaxMessageBytes {
			return fmt.Errorf("deployment: a message of %d bytes exceeds the limit of %d", len(v.Message), MaxMessageBytes)
		}
		known[v.ID] = true
	}
	if !known[p.Deployed.Version] || !known[p.Deployed.Rest] {
		return fmt.Errorf("deployment: deployed version %q or %q is unknown", p.Deployed.Version, p.Deployed.Rest)
	}
	if p.Deployed.Percent < 0 || p.Deployed.Percent > 99 || (p.Deployed.Percent > 0) != (p.Deployed.Rest != "") {
		return fmt.Errorf("deployment: invalid rollout of %d%% with stable version %q", p.Deployed.Percent, p.Deployed.Rest)
	}
	return nil
}

func validVersionID(id string) bool {
	digest, err := hex.DecodeString(id)
	return err == nil && len(digest) == 32 && strings.ToLower(id) == id
}
