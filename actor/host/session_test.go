package host

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// FuzzSessionKey checks that the class sees the client's query and subprotocols, minus the session
// key.
func FuzzSessionKey(f *testing.F) {
	const key = "0123456789abcdef0123456789abcdef"
	f.Add("a=1&"+actor.SessionParameter+"="+key+"&b=%20", "")
	f.Add("holdfast%2Dsession="+key, "holdfast.v1, chat")
	f.Add("a;b&&=", "chat,holdfast.v1 , "+sessionProtocol+key)
	f.Fuzz(func(t *testing.T, query, protocols string) {
		r := &http.Request{URL: &url.URL{Path: "/p", RawQuery: query}, Header: http.Header{"Sec-Websocket-Protocol": {protocols}}}
		session, plain, err := sessionOf(r, actor.SocketID{1}, actor.Identity{})
		if err != nil {
			return
		}
		if named, err := HasSession(r); err != nil || named != (session != record.Session{}) {
			t.Errorf("HasSession = %v, %v, and the session %x", named, err, session)
		}
		if again, _, err := sessionOf(plain, actor.SocketID{1}, actor.Identity{}); err != nil || again != (record.Session{}) {
			t.Errorf("the class sees a key: %q, %q", plain.URL.RawQuery, offers(plain))
		}
		for _, offer := range offers(plain) {
			if strings.HasPrefix(offer, reservedProtocolPrefix) {
				t.Errorf("the class sees the offer %q", offer)
			}
		}
		if session == (record.Session{}) && plain.URL.RawQuery != query {
			t.Errorf("the class sees the query %q, want %q", plain.URL.RawQuery, query)
		}
	})
}
