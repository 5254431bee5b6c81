package auth

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Revocation rejects the credentials of a subject that were issued at or before a time, and all
// credentials of a guest, whose secret would otherwise get it new ones. Its JSON encoding is stable.
type Revocation struct {
	Subject string    `json:"subject"`
	Time    time.Time `json:"time"`
	// Expires is when all affected credentials have expired, so that the entry can be dropped. It is
	// zero if their lifetime is unknown, and for a guest.
	Expires time.Time `json:"expires,omitzero"`
}

// Revocations is the cluster's revocation list, sorted by subject. It is immutable.
type Revocations []Revocation

const revocationsVersion = 1

type revocationsJSON struct {
	Version int         `json:"version"`
	List    Revocations `json:"revocations"`
}

// DecodeRevocations is the inverse of Encode.
func DecodeRevocations(data []byte) (Revocations, error) {
	if len(data) == 0 {
		return Revocations{}, nil
	}
	var stored revocationsJSON
	if err := json.Unmarshal(data, &stored); err != nil {
		return nil, fmt.Errorf("auth: decode the revocation list: %w", err)
	}
	if stored.Version != revocationsVersion {
		return nil, fmt.Errorf("auth: the revocation list has version %d, want %d: upgrade this node", stored.Version, revocationsVersion)
	}
	slices.SortFunc(stored.List, func(a, b Revocation) int { return cmp.Compare(a.Subject, b.Subject) })
	return stored.List, nil
}

// Encode returns the stored form of the list, which is empty for an empty list.
func (l Revocations) Encode() ([]byte, error) {
	if len(l) == 0 {
		return nil, nil
	}
	return json.Marshal(revocationsJSON{revocationsVersion, l})
}

// Find returns the entry of a subject.
func (l Revocations) Find(subject string) (Revocation, bool) {
	if i, ok := l.search(subject); ok {
		return l[i], true
	}
	return Revocation{}, false
}

func (l Revocations) search(subject string) (int, bool) {
	return slices.BinarySearchFunc(l, subject, func(r Revocation, s string) int { return cmp.Compare(r.Subject, s) })
}

// With returns a copy of the list that covers r.
func (l Revocations) With(r Revocation) Revocations {
	if earlier, ok := l.Find(r.Subject); ok && earlier.Time.After(r.Time) {
		return l // it was made on a node whose clock is ahead
	}
	next := l.Without(r.Subject)
	i, _ := next.search(r.Subject)
	return slices.Insert(next, i, r)
}

// WithoutExpired returns a copy of the list that lacks the entries that have expired by now.
func (l Revocations) WithoutExpired(now time.Time) Revocations {
	return slices.DeleteFunc(slices.Clone(l), func(r Revocation) bool { return !r.Expires.IsZero() && r.Expires.Before(now) })
}

// Without returns a copy of the list that lacks a subject.
func (l Revocations) Without(subject string) Revocations {
	return slices.DeleteFunc(slices.Clone(l), func(r Revocation) bool { return r.Subject == subject })
}

func (l Revocations) covers(c *Credential) bool {
	r, ok := l.Find(c.Identity.Subject)
	return ok && (isGuest(r.Subject) || c.IssuedAt.Unix() <= r.Time.Unix()) // iat has whole seconds
}

// CheckSubject returns an error if revoking a subject would not have the effect that an operator
// evidently expects: the subject can have no credential, or is the bare name of an API key. If user is
// set, the operator has confirmed that the subject is a user.
func (s *Service) CheckSubject(subject string, user bool) error {
	isKey := func(subject string) bool { return s.apiKeys != nil && s.apiKeys.Get().has(subject) }
	switch named := strings.HasPrefix(subject, keySubjectPrefix); {
	case named && !isKey(subject):
		return fmt.Errorf("this node has no API key named %q", subject[len(keySubjectPrefix):])
	case named || user:
	case isKey(keySubjectPrefix + subject):
		return fmt.Errorf("%q is the name of an API key: revoke %s%s, or add --user if you mean a user", subject, keySubjectPrefix, subject)
	case s.jwt == nil && s.issuer == nil && s.cfg.Authenticator == nil:
		return fmt.Errorf("this node accepts only API keys, and has none named %q: revoke %sNAME", subject, keySubjectPrefix)
	}
	return nil
}

// NewRevocation returns the entry that revokes the credentials that a subject was issued until now.
func (s *Service) NewRevocation(subject string, now time.Time) Revocation {
	r := Revocation{Subject: subject, Time: now.UTC().Truncate(time.Second)}
	var lifetime time.Duration
	if s.jwt != nil {
		lifetime = s.jwt.cfg.MaxLifetime
	}
	if s.issuer != nil {
		lifetime = max(lifetime, maxTokenLifetime)
	}
	if lifetime > 0 && s.cfg.Authenticator == nil && !strings.HasPrefix(subject, keySubjectPrefix) && !isGuest(subject) {
		r.Expires = r.Time.Add(lifetime + clockSkew)
	}
	return r
}
