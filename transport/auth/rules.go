package auth

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// Resource is what a request asks for.
type Resource struct {
	// Worker marks a request that a Worker handles. It has no class or name.
	Worker bool
	Class  string
	// Name is the object's decoded name. It is empty for a request under /ids/.
	Name string
	// Method is the HTTP method, or MethodWebSocket for a handshake.
	Method string
	// Path is the escaped path that the object or Worker sees.
	Path string
}

// MethodWebSocket is the method of a WebSocket handshake in rules.
const MethodWebSocket = "WEBSOCKET"

// maxRules bounds the cost of a request, which is linear in the number of rules.
const maxRules = 1000

// rules is an allow list: a request is denied unless one rule matches it in every respect.
type rules struct{ list []rule }

type rule struct {
	who     string // whoAnyone, whoAuthenticated or the subject of an API key
	claims  map[string]string
	worker  bool
	class   string
	name    namePattern
	methods []methodPattern // empty for all
}

const (
	whoAnyone        = "anyone"
	whoAuthenticated = "authenticated"
	wildcard         = "*"
)

// ruleJSON is a rule in the file. docs/guides/authentication.md describes the fields.
type ruleJSON struct {
	Who     *string           `json:"who"`
	Claims  map[string]string `json:"claims"`
	Worker  bool              `json:"worker"`
	Class   string            `json:"class"`
	Name    string            `json:"name"`
	Methods []string          `json:"methods"`
}

// parseRules rejects unknown fields, because a misspelled restriction would otherwise allow more
// than was intended.
func parseRules(text string) (*rules, error) {
	var file struct {
		Rules []ruleJSON `json:"rules"`
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&file); err != nil {
		return nil, fmt.Errorf(`want JSON such as {"rules": [{"class": "Counter", "name": "{sub}"}]}: %w`, err)
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("unexpected data after the JSON object")
	}
	if file.Rules == nil || len(file.Rules) > maxRules {
		return nil, fmt.Errorf(`want a list of at most %d rules under "rules"`, maxRules)
	}
	parsed := &rules{list: make([]rule, len(file.Rules))}
	for i := range file.Rules {
		var err error
		if parsed.list[i], err = parseRule(&file.Rules[i]); err != nil {
			return nil, fmt.Errorf("rule %d: %w", i+1, err)
		}
	}
	return parsed, nil
}

func parseRule(j *ruleJSON) (r rule, err error) {
	r = rule{who: whoAuthenticated, claims: j.Claims, worker: j.Worker, class: j.Class}
	if j.Who != nil {
		r.who = *j.Who
	}
	key, isKey := strings.CutPrefix(r.who, keySubjectPrefix)
	switch {
	case r.who != whoAnyone && r.who != whoAuthenticated && (!isKey || !keyName.MatchString(key)):
		return r, fmt.Errorf(`"who" is %q: want authenticated, anyone or key:NAME`, r.who)
	case j.Methods != nil && len(j.Methods) == 0:
		return r, errors.New(`"methods" is empty: omit it to allow all methods`)
	case j.Worker && (j.Class != "" || j.Name != ""):
		return r, errors.New(`"worker" cannot be combined with "class" or "name"`)
	case j.Worker:
	case j.Class == "" || j.Name == "":
		return r, errors.New(`want "class" and "name", each of which may be "*", or "worker": true`)
	case j.Class != wildcard && (strings.Contains(j.Class, wildcard) || url.PathEscape(j.Class) != j.Class):
		return r, fmt.Errorf(`"class" is %q: want the name of a class as it appears in URLs, or "*"`, j.Class)
	default:
		if r.name, err = parseNamePattern(j.Name); err != nil {
			return r, fmt.Errorf(`"name" is %q: %w`, j.Name, err)
		}
	}
	for _, text := range j.Methods {
		method, err := parseMethodPattern(text)
		if err != nil {
			return r, err
		}
		r.methods = append(r.methods, method)
	}
	return r, nil
}

// allow reports whether p, which is nil for an anonymous client, may access res.
func (r *rules) allow(p *principal, res *Resource) bool {
	for i := range r.list {
		if rule := &r.list[i]; rule.coversObject(p, res) && rule.coversClient(p) && rule.coversMethod(res) {
			return true
		}
	}
	return false
}

func (r *rule) coversObject(p *principal, res *Resource) bool {
	switch {
	case r.worker || res.Worker:
		return r.worker && res.Worker
	case r.class != wildcard && r.class != res.Class:
		return false
	case res.Name == "":
		return r.name.matchesAll() // an ID may stand for any name
	}
	return r.name.match(p, res.Name)
}

func (r *rule) coversClient(p *principal) bool {
	if p == nil {
		return r.who == whoAnyone && len(r.claims) == 0
	}
	for name, want := range r.claims {
		if !slices.Contains(p.claims[name], want) {
			return false
		}
	}
	return r.who == whoAnyone || r.who == whoAuthenticated || r.who == p.Identity.Subject
}

func (r *rule) coversMethod(res *Resource) bool {
	return len(r.methods) == 0 || slices.ContainsFunc(r.methods, func(m methodPattern) bool { return m.match(res) })
}

// namePattern is a sequence of literal text and placeholders, optionally followed by a wildcard.
type namePattern struct {
	parts []namePart
	open  bool // ends in "*"
}

// namePart is literal text, or the claim whose value takes its place.
type namePart struct {
	literal, claim string
}

var placeholder = regexp.MustCompile(`^\{(?:(sub)|claim\.([^{}*]+))\}`)

func parseNamePattern(text string) (p namePattern, _ error) {
	text, p.open = strings.CutSuffix(text, wildcard)
	for text != "" {
		if m := placeholder.FindStringSubmatch(text); m != nil {
			text = text[len(m[0]):]
			if text == "" && p.open || strings.HasPrefix(text, "{") {
				return p, errors.New(`a placeholder must be last or be followed by a separator, as in "{sub}/*"`)
			}
			p.parts = append(p.parts, namePart{claim: m[1] + m[2]})
			continue
		}
		end := strings.IndexAny(text+"{", "{}*")
		if end == 0 {
			return p, errors.New("want text with the placeholders {sub} and {claim.NAME}, and at most one * at the end")
		}
		p.parts, text = append(p.parts, namePart{literal: text[:end]}), text[end:]
	}
	return p, nil
}

func (n namePattern) matchesAll() bool { return n.open && len(n.parts) == 0 }

// match compares claims as plain text. A placeholder covers the name up to the first occurrence of
// its separator. The pattern "{sub}/*" therefore gives the user "a/b" no access to the objects of
// the user "a".
func (n namePattern) match(p *principal, name string) bool {
	for i, part := range n.parts {
		if part.claim == "" {
			var ok bool
			if name, ok = strings.CutPrefix(name, part.literal); !ok {
				return false
			}
			continue
		}
		end := len(name)
		if i+1 < len(n.parts) {
			end = strings.Index(name, n.parts[i+1].literal)
		}
		if end <= 0 || p == nil || !slices.Contains(p.claims[part.claim], name[:end]) {
			return false
		}
		name = name[end:]
	}
	return n.open || name == ""
}

// methodPattern matches a method and, unless path is empty, a path.
type methodPattern struct {
	verb, path string
	prefix     bool // path is a prefix
}

func parseMethodPattern(text string) (m methodPattern, _ error) {
	verb, path, hasPath := strings.Cut(text, " ")
	m.verb = verb
	m.path, m.prefix = strings.CutSuffix(path, wildcard)
	verbs := []string{wildcard, MethodWebSocket, "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"}
	if !slices.Contains(verbs, verb) || hasPath && (!strings.HasPrefix(m.path, "/") || strings.ContainsAny(m.path, "*{}?")) {
		return m, fmt.Errorf(`method %q: want one of %s, optionally followed by a path, as in "POST /join" or "GET /files/*"`,
			text, strings.Join(verbs, ", "))
	}
	return m, nil
}

func (m methodPattern) match(res *Resource) bool {
	switch {
	case m.verb != wildcard && m.verb != res.Method && (m.verb != http.MethodGet || res.Method != http.MethodHead):
		return false
	case m.path == "":
		return true
	}
	path, ok := unambiguousPath(res.Path)
	return ok && (path == m.path || m.prefix && strings.HasPrefix(path, m.path))
}

// unambiguousPath decodes a path. It reports false if routers and URL parsers may disagree about the
// path, which could then name a resource outside the prefix that it appears to have.
func unambiguousPath(escaped string) (string, bool) {
	path, err := url.PathUnescape(escaped)
	ambiguous := func(c rune) bool { return c == '\\' || c < ' ' }
	if err != nil || strings.Count(path, "/") != strings.Count(escaped, "/") || strings.ContainsFunc(path, ambiguous) {
		return "", false
	}
	for segment := range strings.SplitSeq(path, "/") {
		if segment == "." || segment == ".." {
			return "", false
		}
	}
	return path, true
}
