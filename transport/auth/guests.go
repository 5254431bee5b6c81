package auth

import (
	"crypto/sha256"
	"encoding/base32"
	"encoding/json"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

const (
	guestSubjectPrefix = "guest:"
	// guestHashBytes of the secret's hash make up the subject.
	guestHashBytes = 16

	// The shortest secret holds 128 bits in base 32, like the result of crypto/rand.Text.
	minGuestSecret, maxGuestSecret = 26, 128
	// minGuestSymbols is the number of different characters that a secret needs. It catches padded names and
	// counters, and rejects one in 25 million random secrets of 32 hexadecimal digits.
	minGuestSymbols = 8
)

// GuestSubject returns the subject of a device secret. Users' objects are named after it, so the function must
// never change. It has no key, so that subjects stay the same in any cluster to which the objects move.
func GuestSubject(secret string) (string, error) {
	symbols := make(map[rune]bool)
	for _, r := range secret {
		if r <= ' ' || r > '~' {
			return "", problem.ErrSignIn
		}
		symbols[r] = true
	}
	if len(secret) < minGuestSecret || len(secret) > maxGuestSecret || len(symbols) < minGuestSymbols {
		return "", problem.ErrSignIn
	}
	sum := sha256.Sum256([]byte("holdfast guest\n" + secret))
	text := base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(sum[:guestHashBytes])
	return guestSubjectPrefix + strings.ToLower(text), nil
}

func isGuest(subject string) bool { return strings.HasPrefix(subject, guestSubjectPrefix) }

// AcceptsGuests reports whether guests may sign in. s may be nil.
func (s *Service) AcceptsGuests() bool { return s != nil && s.cfg.Guests }

// SignIn is a guest's request for a token.
type SignIn struct {
	Guest actor.Identity
	// Renewal is set if the guest has shown a valid token, and thus is not new.
	Renewal bool
}

// ParseSignIn reads the body of a sign-in request; see docs/reference/client-protocol.md. The service must
// accept guests.
func (s *Service) ParseSignIn(body []byte) (SignIn, error) {
	var request struct {
		Secret string `json:"secret"`
		Token  string `json:"token"`
	}
	if json.Unmarshal(body, &request) != nil {
		return SignIn{}, problem.ErrSignIn // the decoder's error may quote the secret
	}
	subject, err := GuestSubject(request.Secret)
	if err != nil {
		return SignIn{}, err
	}
	in := SignIn{Guest: actor.Identity{Issuer: ClusterIssuer, Subject: subject}}
	if s.issuer.recognizes(request.Token) {
		p, err := s.issuer.verify(request.Token)
		in.Renewal = err == nil && p.Identity.Subject == subject && s.checkValid(p) == nil
	}
	return in, nil
}

// GuestToken returns a token for a sign-in, unless the guest is revoked.
func (s *Service) GuestToken(in SignIn) (string, error) {
	if in.Renewal {
		return s.issue(in.Guest.Subject, nil, issuedRenewal)
	}
	return s.issue(in.Guest.Subject, nil, issuedSignIn)
}
