package host

import (
	"crypto/sha256"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Limits on a session key. 128 random bits take 22 characters in base64, 32 in hexadecimal and 36
// as a UUID.
const (
	minSessionKey        = 22
	maxSessionKey        = 64
	minSessionCharacters = 8 // distinct characters
)

// Reserved subprotocols, which classes can neither see nor select. Sending the session key as a
// subprotocol keeps it out of access logs.
const (
	sessionProtocol        = "holdfast.session." // followed by the key
	PlainProtocol          = "holdfast.v1"       // the fallback: a browser that offers subprotocols requires one
	reservedProtocolPrefix = "holdfast."
)

// HasSession reports whether a request has a session key. It returns ErrSession for an invalid one.
func HasSession(r *http.Request) (bool, error) {
	key, _, err := sessionKey(r)
	return key != "", err
}

// OffersPlainProtocol reports whether the client offers PlainProtocol.
func OffersPlainProtocol(r *http.Request) bool { return slices.Contains(offers(r), PlainProtocol) }

// sessionOf returns the session of an upgrade request, and the request without the key and reserved
// subprotocols.
func sessionOf(r *http.Request, socket actor.SocketID) (record.Session, *http.Request, error) {
	if socket == (actor.SocketID{}) {
		return record.Session{}, r, nil
	}
	key, query, err := sessionKey(r)
	if err != nil {
		return record.Session{}, r, err
	}
	plain := withoutReservedProtocols(r)
	if key == "" {
		return record.Session{}, plain, nil
	}
	u := *r.URL
	u.RawQuery = query
	without := new(http.Request)
	*without = *plain
	without.URL = &u
	return hashSession(key, r.URL.EscapedPath()), without, nil
}

// hashSession derives the stored session ID from everything that a client must present to resume.
func hashSession(key, path string) record.Session { return sha256.Sum256([]byte(key + " " + path)) }

// sessionKey extracts the key from the query or the subprotocols, and returns the remaining query.
// The key must not be the only subprotocol: it is never selected, and browsers fail the handshake
// if none is.
func sessionKey(r *http.Request) (key, query string, err error) {
	keys, query := splitSession(r.URL.RawQuery)
	all := offers(r)
	for _, offer := range all {
		if offered, ok := strings.CutPrefix(offer, sessionProtocol); ok {
			if len(all) == 1 {
				return "", query, actor.ErrSession
			}
			keys = append(keys, offered)
		}
	}
	switch {
	case len(keys) == 0:
		return "", query, nil
	case len(keys) > 1 || !validSession(keys[0]):
		return "", query, actor.ErrSession
	}
	return keys[0], query, nil
}

// splitSession removes session keys from a query, preserving the escaping of the rest.
func splitSession(query string) (keys []string, rest string) {
	if !strings.Contains(query, actor.SessionParameter) {
		return nil, query
	}
	var others []string
	for pair := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(pair, "=")
		if plain, err := url.QueryUnescape(name); err != nil || plain != actor.SessionParameter {
			others = append(others, pair)
			continue
		}
		keys = append(keys, value)
	}
	return keys, strings.Join(others, "&")
}

// offers returns the subprotocols that a request offers.
func offers(r *http.Request) (all []string) {
	for _, list := range r.Header.Values("Sec-Websocket-Protocol") {
		for offer := range strings.SplitSeq(list, ",") {
			if offer = strings.TrimSpace(offer); offer != "" {
				all = append(all, offer)
			}
		}
	}
	return all
}

// withoutReservedProtocols hides the runtime's subprotocols from the class.
func withoutReservedProtocols(r *http.Request) *http.Request {
	all := offers(r)
	isOwn := func(offer string) bool { return strings.HasPrefix(offer, reservedProtocolPrefix) }
	if !slices.ContainsFunc(all, isOwn) {
		return r
	}
	without := new(http.Request)
	*without = *r
	without.Header = maps.Clone(r.Header)
	without.Header.Del("Sec-Websocket-Protocol")
	if others := slices.DeleteFunc(all, isOwn); len(others) > 0 {
		without.Header.Set("Sec-Websocket-Protocol", strings.Join(others, ", "))
	}
	return without
}

// validSession checks a key's length and alphabet, and rejects obviously non-random keys.
func validSession(key string) bool {
	var different []rune
	for _, c := range key {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '-' && c != '_' {
			return false
		}
		if !slices.Contains(different, c) {
			different = append(different, c)
		}
	}
	return len(key) >= minSessionKey && len(key) <= maxSessionKey && len(different) >= minSessionCharacters
}

// beginSessionLocked assigns a session to s, taking it from any previous socket. The caller has
// checked the batch size.
func (s *Socket) beginSessionLocked(session record.Session) {
	act := s.act
	if last := act.sockets.bySession[session]; last != nil {
		act.writes.ChangeSocket(act.sockets.rebind(last, record.Session{}, last.conn, last.number))
	}
	act.writes.ChangeSocket(act.sockets.rebind(s, session, s.conn, s.number))
}
