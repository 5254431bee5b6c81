package auth

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
)

func user(tb testing.TB, subject, claims string) *principal {
	tb.Helper()
	p, err := customPrincipal(Credential{Identity: actor.Identity{Subject: subject, Claims: actor.Claims(claims)}})
	if err != nil {
		tb.Fatal(err)
	}
	return p
}

func mustRule(t *testing.T, text string) *Rules {
	t.Helper()
	r, err := parseRules(`{"rules": [` + text + `]}`)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return r
}

func TestNamePatterns(t *testing.T) {
	const claims = `{"team": "red", "teams": ["a", "b"], "org": {"id": 7}, "empty": ""}`
	for _, test := range []struct{ pattern, subject, allowed, denied string }{
		{"lobby", "alice", "lobby", "lobby2 lobb Lobby lobby/"},
		{"room-*", "alice", "room- room-1 room-1/x", "room xroom-1"},
		{"*", "alice", "x * /", ""},
		{"{sub}", "alice", "alice", "bob alice2 alic alice/x {sub} * %61lice"},
		{"{sub}", "*", "*", "alice"},
		{"{sub}", "a/b", "a/b", "a b"},
		{"{sub}", "{claim.team}", "{claim.team}", "red"},
		{"user:{sub}", "alice", "user:alice", "alice user: user:alice2"},
		{"{sub}/*", "alice", "alice/ alice/x alice/x/y", "alice alice2/x bob/alice/x /x"},
		{"{sub}/*", "alice/x", "", "alice/x/y alice/x/ alice/x"},
		{"{sub}/*", "*", "*/x", "alice/x"},
		{"{claim.team}/{sub}", "alice", "red/alice", "blue/alice red/bob red/alice/x"},
		{"{claim.teams}", "alice", "a b", "c ab"},
		{"org-{claim.org.id}", "alice", "org-7", "org-70 org-"},
		{"x{claim.empty}", "alice", "", "x"},
		{"x{claim.missing}/*", "alice", "", "x/ x/y x{claim.missing}/y"},
	} {
		name, _ := json.Marshal(test.pattern)
		r, p := mustRule(t, `{"class": "Doc", "name": `+string(name)+`}`), user(t, test.subject, claims)
		for want, names := range map[bool]string{true: test.allowed, false: test.denied} {
			for name := range strings.FieldsSeq(names) {
				if got := r.allow(p, &Resource{Class: "Doc", Name: name, Method: "GET", Path: "/"}); got != want {
					t.Errorf("pattern %q, subject %q: allow(%q) = %t, want %t", test.pattern, test.subject, name, got, want)
				}
			}
		}
		if got := r.allow(p, &Resource{Class: "Doc", Method: "GET", Path: "/"}); got != (test.pattern == "*") {
			t.Errorf("pattern %q: access by ID = %t", test.pattern, got)
		}
	}
}

func TestMethodPatterns(t *testing.T) {
	for _, test := range []struct{ method, allowed, denied string }{
		{"GET", "GET/ GET/a%2Fb", "HEAD/ POST/ WEBSOCKET/"},
		{"WEBSOCKET /ws", "WEBSOCKET/ws", "GET/ws WEBSOCKET/ WEBSOCKET/ws/x"},
		{"POST /join", "POST/join", "POST/joined POST/join/ GET/join POST//join"},
		{"GET /a@b", "GET/a@b", "GET/a%40b"},
		{"GET /%68/ü%2f", "GET/h/%C3%BC%2F", "GET/h/%C3%BC/"},
		{"* /a/b", "PUT/a/b", "PUT/a%2Fb"},
		{"GET /public/*", "GET/public/ GET/public/a/b", `GET/public GET/public/../x GET/public/..%2Fx GET/public/..%5Cx GET/public/.%09./x GET/public/%`},
	} {
		r := mustRule(t, `{"class": "*", "name": "*", "methods": ["`+test.method+`"]}`)
		for want, requests := range map[bool]string{true: test.allowed, false: test.denied} {
			for request := range strings.FieldsSeq(requests) {
				method, path, _ := strings.Cut(request, "/")
				if got := r.allow(user(t, "alice", ""), &Resource{Class: "Doc", Name: "x", Method: method, Path: "/" + path}); got != want {
					t.Errorf("%q: allow(%s) = %t, want %t", test.method, request, got, want)
				}
			}
		}
	}
}

func TestRulesDenyByDefault(t *testing.T) {
	clients := map[string]*principal{
		"anonymous": nil, "alice": user(t, "alice", `{"realm": {"roles": ["editor"]}, "scope": "read write"}`), "bob": user(t, "bob", ""),
		"billing": {Credential: Credential{Identity: actor.Identity{Subject: "key:billing"}}},
	}
	for _, test := range []struct{ rule, object, worker string }{
		{``, "", ""},
		{`{"class": "Room", "name": "*"}`, "alice bob billing", ""},
		{`{"class": "Other", "name": "*"}`, "", ""},
		{`{"who": "anyone", "class": "*", "name": "*"}`, "anonymous alice bob billing", ""},
		{`{"who": "anyone", "class": "*", "name": "{sub}"}`, "", ""},
		{`{"who": "key:billing", "class": "*", "name": "*"}`, "billing", ""},
		{`{"who": "anyone", "class": "*", "name": "*", "claims": {"realm.roles": "editor", "scope": "write"}}`, "alice", ""},
		{`{"class": "*", "name": "*", "claims": {"realm.roles": "editor", "scope": "admin"}}`, "", ""},
		{`{"class": "*", "name": "*", "claims": {"sub": "bob"}}`, "bob", ""},
		{`{"worker": "*"}`, "", "alice bob billing"},
		{`{"worker": "shop"}`, "", "alice bob billing"},
		{`{"who": "anyone", "worker": "blog"}`, "", ""},
	} {
		r := mustRule(t, test.rule)
		for name, p := range clients {
			object, worker := r.allow(p, &anyObject), r.allow(p, &Resource{Worker: "shop", Method: "GET", Path: "/"})
			if object != strings.Contains(test.object, name) || worker != strings.Contains(test.worker, name) {
				t.Errorf("%s: %s may call the object: %t, and the Worker: %t", test.rule, name, object, worker)
			}
		}
	}
}

func TestInvalidRulesAreRejected(t *testing.T) {
	for rule, want := range map[string]string{
		`{"class": "A", "name": "*", "method": ["GET"]}`: `unknown field "method"`,
		`{"class": "A"}`:                                       `want "class" and "name"`,
		`{"class": "A*", "name": "*"}`:                         `"class" is "A*"`,
		`{"class": "A", "name": "*", "who": "alice"}`:          `"who" is "alice"`,
		`{"class": "A", "name": "*", "who": ""}`:               `"who" is ""`,
		`{"class": "A", "name": "*", "methods": []}`:           `"methods" is empty`,
		`{"class": "A", "name": "*", "methods": ["join"]}`:     `as in "POST /join"`,
		`{"class": "A", "name": "*", "methods": ["GET /*/x"]}`: `method "GET /*/x"`,
		`{"class": "A", "name": "{sub}*"}`:                     "separator",
		`{"class": "A", "name": "{sub}{claim.x}"}`:             "separator",
		`{"class": "A", "name": "{user}"}`:                     "placeholders",
		`{"class": "A", "name": "*-x"}`:                        "at most one *",
		`{"worker": "*", "class": "A"}`:                        "cannot be combined",
		`{"worker": true}`:                                     `want the name of a project, or "*"`,
		`{"worker": "shop-*"}`:                                 `want the name of a project, or "*"`,
		`{"worker": "*", "methods": ["WEBSOCKET"]}`:            "want a path",
		`{"worker": "*", "methods": ["GET /a/../b"]}`:          "without the segments",
		`{"worker": "*", "methods": null}`:                     `"methods" is or contains null`,
		`{"worker": "*", "claims": {"role": null}}`:            `"role" is or contains null`,
		`{"worker": "*", "who": "key:a", "Who": "anyone"}`:     `"Who" appears twice`,
		`{"worker": "*", "claims": {"a": "1", "a": "2"}}`:      `"a" appears twice`,
		`], "rules": [`:                                        `"rules" appears twice`,
		`]} {"rules": [`:                                       "after the JSON object",
	} {
		if _, err := parseRules(`{"rules": [` + rule + `]}`); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want one with %q", rule, err, want)
		}
	}
}

// FuzzRules checks that anonymous clients and IDs get access only where the rules say so.
func FuzzRules(f *testing.F) {
	f.Add(`{"rules": [{"class": "Doc", "name": "a{claim.team}/{sub}/*", "methods": ["GET /x/*"], "claims": {"team": "red"}}]}`, "ared/alice/1", "/x/y")
	f.Add(`{"rules": [{"who": "anyone", "worker": "*"}, {"who": "key:k", "class": "*", "name": "*"}]}`, "", "/%2e%2e")
	alice := user(f, "alice", `{"team": "red"}`)
	f.Fuzz(func(t *testing.T, text, name, path string) {
		r, err := parseRules(text)
		if err != nil {
			return
		}
		var file struct{ Rules []struct{ Who, Name string } }
		if err := json.Unmarshal([]byte(text), &file); err != nil {
			t.Fatal(err)
		}
		anyone, everyName := false, false
		for _, rule := range file.Rules {
			anyone, everyName = anyone || rule.Who == "anyone", everyName || rule.Name == "*"
		}
		res := &Resource{Class: "Doc", Name: name, Method: "GET", Path: path}
		if r.allow(nil, res) && !anyone || r.allow(alice, res) && name == "" && !everyName {
			t.Errorf("%s allows %+v", text, res)
		}
	})
}

// FuzzNamePattern checks that no object is within the pattern of two different subjects.
func FuzzNamePattern(f *testing.F) {
	f.Add("{sub}/*", "a", "a/b", "a/b/c")
	f.Add("u-{sub}--*", "a", "a-", "u-a---")
	f.Fuzz(func(t *testing.T, text, first, second, name string) {
		pattern, err := parseNamePattern(text)
		matches := func(subject string) bool {
			return pattern.match(&principal{claims: claimValues{"sub": {subject}}}, name)
		}
		if err == nil && strings.Contains(text, "{sub}") && first != second && matches(first) && matches(second) {
			t.Errorf("%q gives both %q and %q access to %q", text, first, second, name)
		}
	})
}
