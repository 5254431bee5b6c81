package auth

import (
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/transport/problem"
)

// bearerProtocol, followed by a token, is a WebSocket subprotocol. Browsers cannot set other headers
// of a handshake, and a token in the URL would end up in access logs. Like every subprotocol that
// starts with "holdfast.", it is never selected and never shown to a class.
const bearerProtocol = "holdfast.bearer."

// bearerToken returns the token in the Authorization header or the subprotocols, or "". It rejects a
// request with several tokens, because a proxy might check one and this node another.
func bearerToken(h http.Header) (token string, _ error) {
	count := 0
	for _, value := range h["Authorization"] {
		if scheme, rest, _ := strings.Cut(value, " "); strings.EqualFold(scheme, "Bearer") {
			token = strings.TrimSpace(rest)
			count++
		}
	}
	for _, list := range h["Sec-Websocket-Protocol"] {
		for offer := range strings.SplitSeq(list, ",") {
			if rest, ok := strings.CutPrefix(strings.TrimSpace(offer), bearerProtocol); ok {
				token = rest
				count++
			}
		}
	}
	if count > 1 {
		return "", problem.ErrMultipleCredentials
	}
	return token, nil
}

// cookieToken returns the value of the named cookie, or "". Two such cookies mean that a sibling
// domain has set one of them, so neither can be trusted.
func cookieToken(r *http.Request, name string) (string, error) {
	switch cookies := r.CookiesNamed(name); len(cookies) {
	case 0:
		return "", nil
	case 1:
		return cookies[0].Value, nil
	}
	return "", problem.ErrMultipleCredentials
}

// RemoveCredentials deletes the Authorization header and the token's cookie, so that a class can
// neither log nor store them.
func (s *Service) RemoveCredentials(h http.Header) {
	delete(h, "Authorization")
	if s.cfg.Cookie == "" || h["Cookie"] == nil {
		return
	}
	others := slices.DeleteFunc(strings.Split(strings.Join(h["Cookie"], ";"), ";"), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return strings.TrimSpace(name) == s.cfg.Cookie
	})
	if delete(h, "Cookie"); len(others) > 0 {
		h.Set("Cookie", strings.TrimSpace(strings.Join(others, ";")))
	}
}
