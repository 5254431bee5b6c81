package deployment

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Limits of a project.
const (
	MaxVersions     = 100 // beyond it the oldest is forgotten
	MaxMessageBytes = 500
)

// projectForm is that of an encoded project.
const projectForm = 1

// Mistakes of whoever deploys.
var (
	ErrNoVersion = errors.New("there is no such version")
	ErrAmbiguous = errors.New("several versions begin like this")
	// ErrOvertaken means that somebody else has deployed since the caller has looked.
	ErrOvertaken = errors.New("another deployment came between")
	ErrPercent   = errors.New("a version cannot have that part of the objects")
)

// Project is what all nodes know of a project. The zero value is that of one of which
// nobody has heard.
type Project struct {
	// Versions can be deployed. The one that was uploaded last comes last.
	Versions []Version `json:"versions,omitempty"`
	// Trial is the version that nodes load to see whether they can.
	Trial Trial `json:"trial,omitzero"`
	// Deployed is what runs.
	Deployed Deployment `json:"deployed,omitzero"`
	// Before is the version that ran before that; "": none.
	Before  string  `json:"before,omitempty"`
	Secrets Secrets `json:"secrets,omitzero"`
}

// Version is a bundle that was evaluated.
type Version struct {
	ID      string    `json:"id"` // the bundle's hash: 64 hexadecimal digits
	Created time.Time `json:"created"`
	Message string    `json:"message,omitempty"` // of whoever uploaded it
}

// Trial asks all nodes to load a version.
type Trial struct {
	Number  int    `json:"number"` // greater than that of all before
	Version string `json:"version"`
}

// Deployment says what runs.
type Deployment struct {
	Number  int       `json:"number"` // greater by one than the one before
	Time    time.Time `json:"time"`
	Version string    `json:"version"`
	// Percent of the objects run Version, and the others Rest. 0: all run Version.
	Percent int    `json:"percent,omitempty"`
	Rest    string `json:"rest,omitempty"`
}

// Full returns the version that all objects run, or would if the newer one was taken back.
func (d Deployment) Full() string { return cmp.Or(d.Rest, d.Version) }

// Record adds a version, or makes one that is there the last. It returns the ID of the one that
// is forgotten for it; "": none.
func (p *Project) Record(v Version) (forgotten string) {
	p.Versions = slices.DeleteFunc(slices.Clone(p.Versions), func(old Version) bool { return old.ID == v.ID })
	if len(p.Versions) >= MaxVersions {
		oldest := slices.IndexFunc(p.Versions, func(old Version) bool { return !p.wanted(old) })
		forgotten = p.Versions[oldest].ID
		p.Versions = slices.Delete(p.Versions, oldest, oldest+1)
	}
	p.Versions = append(p.Versions, v)
	return forgotten
}

// Find returns the version whose ID begins like that.
func (p *Project) Find(id string) (Version, error) {
	var found []Version
	for _, v := range p.Versions {
		if id != "" && strings.HasPrefix(v.ID, strings.ToLower(id)) {
			found = append(found, v)
		}
	}
	switch len(found) {
	case 0:
		return Version{}, fmt.Errorf("%w: %q", ErrNoVersion, id)
	case 1:
		return found[0], nil
	}
	return Version{}, fmt.Errorf("%w: %q", ErrAmbiguous, id)
}

// Try asks the nodes to load a version.
func (p *Project) Try(v Version) { p.Trial = Trial{Number: p.Trial.Number + 1, Version: v.ID} }

// Deploy has a version run from now on: for all objects, or for that percentage of them, and the others
// go on with the one that they all had before. after is the number of the deployment that the caller has seen.
func (p *Project) Deploy(v Version, percent, after int, now time.Time) error {
	full := p.Deployed.Full()
	switch {
	case p.Deployed.Number != after:
		return ErrOvertaken
	case percent < 1 || percent > 100:
		return fmt.Errorf("%w: %d%% of the objects: want 1 to 100", ErrPercent, percent)
	case percent < 100 && (full == "" || full == v.ID):
		return fmt.Errorf("%w: there is no other version for the rest of the objects", ErrPercent)
	}
	next := Deployment{Number: after + 1, Time: now, Version: v.ID}
	if percent < 100 {
		next.Percent, next.Rest = percent, full
	} else if full != v.ID {
		p.Before = full
	}
	p.Deployed = next
	return nil
}

// PutSecret changes a secret, see Secrets.Put. What runs gets it as by a deployment.
func (p *Project) PutSecret(keys Keys, name, value string, now time.Time) error {
	if err := p.Secrets.Put(keys, name, value); err != nil {
		return err
	}
	if p.Deployed.Version != "" {
		p.Deployed.Number, p.Deployed.Time = p.Deployed.Number+1, now
	}
	return nil
}

// wanted reports whether a version may not be forgotten.
func (p *Project) wanted(v Version) bool {
	return v.ID == p.Deployed.Version || v.ID == p.Deployed.Rest || v.ID == p.Before
}

// encoded is a project as a document of the cluster has it.
type encoded struct {
	Project

	Form int `json:"form"`
}

// Encode returns the project as the cluster keeps it.
func (p *Project) Encode() ([]byte, error) {
	if err := p.check(); err != nil {
		return nil, err
	}
	return json.Marshal(encoded{*p, projectForm})
}

// Decode reads what Encode has made. Without data it is the zero value.
func Decode(data []byte) (*Project, error) {
	p := new(encoded)
	if len(data) == 0 {
		return &p.Project, nil
	}
	if err := json.Unmarshal(data, p); err != nil {
		return nil, fmt.Errorf("deployment: decode: %w", err)
	}
	if p.Form != projectForm {
		return nil, fmt.Errorf("deployment: form %d, and this node reads form %d: upgrade the node", p.Form, projectForm)
	}
	return &p.Project, p.check()
}

func (p *Project) check() error {
	if len(p.Versions) > MaxVersions {
		return fmt.Errorf("deployment: %d versions, at most %d", len(p.Versions), MaxVersions)
	}
	known := map[string]bool{"": true}
	for _, v := range p.Versions {
		if !ValidID(v.ID) || known[v.ID] {
			return fmt.Errorf("deployment: version %q is none, or there twice", v.ID)
		}
		if len(v.Message) > MaxMessageBytes {
			return fmt.Errorf("deployment: a message of %d bytes, at most %d", len(v.Message), MaxMessageBytes)
		}
		known[v.ID] = true
	}
	if !known[p.Deployed.Version] || !known[p.Deployed.Rest] {
		return fmt.Errorf("deployment: %q and %q are deployed, and are no versions", p.Deployed.Version, p.Deployed.Rest)
	}
	if p.Deployed.Percent < 0 || p.Deployed.Percent > 99 || (p.Deployed.Percent > 0) != (p.Deployed.Rest != "") {
		return fmt.Errorf("deployment: %d%% of the objects run one version, and the others %q", p.Deployed.Percent, p.Deployed.Rest)
	}
	return nil
}

// ValidID reports whether an ID can be that of a version.
func ValidID(id string) bool {
	digest, err := hex.DecodeString(id)
	return err == nil && len(digest) == 32 && strings.ToLower(id) == id
}
