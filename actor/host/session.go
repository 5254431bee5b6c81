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

// Bounds of a session key: 128 random bits have 22 characters in base64, 32 in
// hexadecimal, and a UUID has 36.
const (
	minSessionKey        = 22
	maxSessionKey        = 64
	minSessionCharacters = 8 // different ones
)

// Subprotocols that are for the runtime: the class does not see them, and cannot choose
// them. A session key in a header stands in no log of addresses, as one in a query does.
const (
	sessionProtocol = "holdfast.session." // and the key
	PlainProtocol   = "holdfast.v1"       // is chosen if the class chooses none: browsers want one if they offer any
	ownProtocols    = "holdfast."
)

// HasSession reports whether a request names a session, and refuses one that names
// it wrongly with ErrSession.
func HasSession(r *http.Request) (bool, error) {
	key, _, err := sessionKey(r)
	return key != "", err
}

// OffersPlainProtocol reports whether a client offers the subprotocol that says nothing.
func OffersPlainProtocol(r *http.Request) bool { return slices.Contains(offers(r), PlainProtocol) }

// sessionOf returns the session that a request for a socket names, and the request
// as the object shall see it.
func sessionOf(r *http.Request, socket actor.SocketID) (record.Session, *http.Request, error) {
	if socket == (actor.SocketID{}) {
		return record.Session{}, r, nil
	}
	key, query, err := sessionKey(r)
	if err != nil {
		return record.Session{}, r, err
	}
	plain := withoutOwnOffers(r)
	if key == "" {
		return record.Session{}, plain, nil
	}
	u := *r.URL
	u.RawQuery = query
	without := new(http.Request)
	*without = *plain
	without.URL = &u
	return nameSession(key, r.URL.EscapedPath()), without, nil
}

// nameSession makes the name out of all that a client has to show to get its socket
// back. Whatever else is to tell clients apart has its place here.
func nameSession(key, path string) record.Session { return sha256.Sum256([]byte(key + " " + path)) }

// sessionKey returns the key that a request has in its query or among the subprotocols
// that it offers, and the query without it. A subprotocol must be offered beside it:
// the key is never chosen, and browsers end a connection for which none was.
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

// splitSession takes session keys out of a query. Everything else keeps its escaping.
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

// withoutOwnOffers returns the request without subprotocols that are not for the class.
func withoutOwnOffers(r *http.Request) *http.Request {
	all := offers(r)
	isOwn := func(offer string) bool { return strings.HasPrefix(offer, ownProtocols) }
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

// validSession reports whether a key can be a random one. One with few different
// characters was typed.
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

// beginSessionLocked makes a socket the one of its client's session, and the one
// that has had it until now one without. The caller has looked whether there is room.
func (s *Socket) beginSessionLocked(session record.Session) {
	act := s.act
	if last := act.sockets.bySession[session]; last != nil {
		act.writes.ChangeSocket(act.sockets.hold(last, record.Session{}, last.conn, last.number))
	}
	act.writes.ChangeSocket(act.sockets.hold(s, session, s.conn, s.number))
}
