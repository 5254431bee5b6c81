package transport

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

func TestParseRoute(t *testing.T) {
	for _, tc := range []struct {
		path string
		want parsedRoute
		err  error
	}{
		{"/objects/ChatRoom/lobby", parsedRoute{routeNamed, "ChatRoom", "lobby", "/"}, nil},
		{"/objects/ChatRoom/lobby/", parsedRoute{routeNamed, "ChatRoom", "lobby", "/"}, nil},
		{"/objects/ChatRoom/lobby//", parsedRoute{routeNamed, "ChatRoom", "lobby", "//"}, nil},
		{"/objects/ChatRoom/lobby/a%2Fb/../c", parsedRoute{routeNamed, "ChatRoom", "lobby", "/a%2Fb/../c"}, nil},
		{"/objects/ChatRoom/./x", parsedRoute{routeNamed, "ChatRoom", ".", "/x"}, nil},
		{"/objects/ChatRoom/../x", parsedRoute{routeNamed, "ChatRoom", "..", "/x"}, nil},
		{"/objects/ChatRoom/a%2Fb%20c/x", parsedRoute{routeNamed, "ChatRoom", "a/b c", "/x"}, nil},
		{"/objects/ChatRoom/a+b", parsedRoute{routeNamed, "ChatRoom", "a+b", "/"}, nil},
		{"/objects/Chat%52oom/x", parsedRoute{routeNamed, "Chat%52oom", "x", "/"}, nil},
		{"/objects/ChatRoom/", parsedRoute{routeNamed, "ChatRoom", "", "/"}, nil},
		{"/objects/ChatRoom//x", parsedRoute{routeNamed, "ChatRoom", "", "/x"}, nil},
		{"/ids/ChatRoom", parsedRoute{routeNewID, "ChatRoom", "", ""}, nil},
		{"/ids/ChatRoom/", parsedRoute{routeID, "ChatRoom", "", "/"}, nil},
		{"/ids/ChatRoom/00ff/x/y", parsedRoute{routeID, "ChatRoom", "00ff", "/x/y"}, nil},
		{"/objects/ChatRoom", parsedRoute{}, problem.ErrNoRoute},
		{"/objects/", parsedRoute{kind: routeClasses}, nil},
		{"/objects", parsedRoute{kind: routeClasses}, nil},
		{"/ids", parsedRoute{}, problem.ErrNoRoute},
		{"/ids/", parsedRoute{}, problem.ErrNoRoute},
		{"/", parsedRoute{kind: routeIndex}, nil},
		{"", parsedRoute{}, problem.ErrNoRoute},
		{"*", parsedRoute{}, problem.ErrNoRoute},
		{"/Objects/ChatRoom/x", parsedRoute{}, problem.ErrNoRoute},
		{"//objects/ChatRoom/x", parsedRoute{}, problem.ErrNoRoute},
	} {
		got, err := parseRoute(tc.path)
		if got != tc.want || !errors.Is(err, tc.err) {
			t.Errorf("parseRoute(%q) = %+v, %v, want %+v, %v", tc.path, got, err, tc.want, tc.err)
		}
	}
}

func TestTarget(t *testing.T) {
	ids := record.NewIDSource(testSecret, "ChatRoom")
	lobby := objectOf("ChatRoom", "lobby")
	foreign := objectOf("Counter", "lobby")
	for _, tc := range []struct {
		route parsedRoute
		want  record.Target
		err   error
	}{
		{parsedRoute{kind: routeNamed, class: "ChatRoom", object: "lobby"}, record.Target{Class: "ChatRoom", ID: lobby, Name: "lobby"}, nil},
		{parsedRoute{kind: routeID, class: "ChatRoom", object: lobby.String()}, record.Target{Class: "ChatRoom", ID: lobby}, nil},
		{parsedRoute{kind: routeID, class: "ChatRoom", object: foreign.String()}, record.Target{}, actor.ErrBadID},
		{parsedRoute{kind: routeID, class: "ChatRoom", object: "12"}, record.Target{}, actor.ErrBadID},
		{parsedRoute{kind: routeID, class: "ChatRoom"}, record.Target{}, actor.ErrBadID},
		{parsedRoute{kind: routeNamed, class: "ChatRoom"}, record.Target{}, actor.ErrBadName},
		{parsedRoute{kind: routeNamed, class: "ChatRoom", object: "\xff"}, record.Target{}, actor.ErrBadName},
		{parsedRoute{kind: routeNamed, class: "ChatRoom", object: strings.Repeat("n", actor.MaxNameBytes+1)}, record.Target{}, actor.ErrBadName},
	} {
		got, err := tc.route.target(ids)
		if !errors.Is(err, tc.err) || (err == nil && got != tc.want) {
			t.Errorf("target(%+v) = %+v, %v, want %+v, %v", tc.route, got, err, tc.want, tc.err)
		}
	}
	if _, err := (parsedRoute{kind: routeNamed, object: strings.Repeat("n", actor.MaxNameBytes)}).target(ids); err != nil {
		t.Errorf("target(longest name) = %v, want no error", err)
	}
}

// The rest of the path reaches the object unchanged, and names survive percent-encoding.
func FuzzRoute(f *testing.F) {
	for _, path := range []string{
		"/objects/ChatRoom/lobby/a%2Fb?x=1&y=%20", "/objects/ChatRoom/..//%2e%2E/?", "/ids/ChatRoom/00/x%zz",
		"/objects/C/%00%ff/\"|^", "http://node/objects/C/n/;a=b", "/objects/C/n/%E2%82%AC/ü", "*", "/", "/objects/", "/ids/C",
	} {
		f.Add(path, "a/b ../%")
	}
	f.Fuzz(func(t *testing.T, uri, name string) {
		if u, err := url.ParseRequestURI(uri); err == nil {
			if u, err = normalizeTarget(u); err == nil {
				checkRoute(t, u)
			}
		}
		if name == "" {
			return
		}
		rt, err := parseRoute("/objects/ChatRoom/" + url.PathEscape(name) + "/x")
		if err != nil || rt.object != name || rt.rest != "/x" {
			t.Fatalf("parseRoute of name %q = %+v, %v", name, rt, err)
		}
	})
}

func checkRoute(t *testing.T, u *url.URL) {
	t.Helper()
	sent := u.EscapedPath()
	rt, err := parseRoute(sent)
	if err != nil || rt.kind != routeNamed && rt.kind != routeID {
		return // the path does not address an object
	}
	if !strings.HasPrefix(rt.rest, "/") || (rt.rest != "/" && !strings.HasSuffix(sent, rt.rest)) {
		t.Fatalf("parseRoute(%q).rest = %q, want the end of the path", sent, rt.rest)
	}
	r := (&http.Request{URL: u}).WithContext(t.Context())
	or := rt.objectRequest(r)
	if got := or.URL.EscapedPath(); got != rt.rest {
		t.Fatalf("path of the object for %q = %q, want %q", sent, got, rt.rest)
	}
	if or.URL.RawQuery != u.RawQuery || or.URL.Host != "" {
		t.Fatalf("URL of the object for %q = %#v, want the query and no host", u, or.URL)
	}
}
