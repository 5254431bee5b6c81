package auth

import (
	"net/http"
	"slices"
	"strings"
	"unicode"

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
		// Handlers that parse the header often accept any white space after the scheme.
		if end := strings.IndexFunc(value, unicode.IsSpace); end > 0 && strings.EqualFold(value[:end], "Bearer") {
			token = strings.TrimSpace(value[end:])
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
	if count > 1 || len(h["Authorization"]) > 1 {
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

// replaceCookie deletes all cookies with a name, including malformed ones that net/http skips but other
// parsers accept. It then adds one with the value, unless that is empty.
func replaceCookie(h http.Header, name, value string) {
	if h["Cookie"] == nil {
		return
	}
	pairs := slices.DeleteFunc(strings.Split(strings.Join(h["Cookie"], ";"), ";"), func(pair string) bool {
		own, _, _ := strings.Cut(pair, "=")
		return strings.TrimSpace(own) == name
	})
	if value != "" {
		pairs = append(pairs, " "+name+"="+value)
	}
	if delete(h, "Cookie"); len(pairs) > 0 {
		h.Set("Cookie", strings.TrimSpace(strings.Join(pairs, ";")))
	}
}
