package auth

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/transport/internal/urlpath"
)

// Resource is what a request asks for. Its JSON encoding is stable.
type Resource struct {
	// Worker names the Worker that handles the request, which then has no class or name.
	Worker string `json:"worker,omitempty"`
	Class  string `json:"class,omitempty"`
	// Name is the object's decoded name. It is empty for a request under /ids/.
	Name string `json:"name,omitempty"`
	// Method is the HTTP method, or MethodWebSocket for a handshake.
	Method string `json:"method"`
	// Path is the escaped path that the object or Worker sees, in normal form.
	Path string `json:"path"`
}

// MethodWebSocket is the method of a WebSocket handshake in rules.
const MethodWebSocket = "WEBSOCKET"

// RoutesWorker is the Worker of a request for one of the program's routes. No project can have this name.
const RoutesWorker = "(routes)"

// maxRules bounds the cost of a request, which is linear in the number of rules.
const maxRules = 1000

// Rules is an allow list: a request is denied unless one rule matches it in every respect. It is
// immutable, and the zero value denies everything.
type Rules struct{ list []rule }

type rule struct {
	who     string // whoAnyone, whoAuthenticated or the subject of an API key
	claims  map[string]string
	worker  string // empty in a rule for objects
	class   string // empty in a rule for Workers
	name    namePattern
	methods []methodPattern // empty for all
	summary string          // what the rule gives access to
}

const (
	whoAnyone        = "anyone"
	whoAuthenticated = "authenticated"
	wildcard         = "*"
)

// ruleJSON is a rule in the file. docs/reference/authentication.md describes the fields.
type ruleJSON struct {
	Who     *string           `json:"who"`
	Claims  map[string]string `json:"claims"`
	Worker  any               `json:"worker"` // a string; parseRule explains that
	Class   string            `json:"class"`
	Name    string            `json:"name"`
	Methods []string          `json:"methods"`
	Routes  []string          `json:"routes"`
}

// parseRules rejects unknown fields, because a misspelled restriction would otherwise allow more
// than was intended.
func parseRules(text string) (*Rules, error) {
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
	if err := checkMembers(json.NewDecoder(strings.NewReader(text)), "rules", strings.ToLower); err != nil {
		return nil, err
	}
	parsed := &Rules{list: make([]rule, len(file.Rules))}
	for i := range file.Rules {
		var err error
		if parsed.list[i], err = parseRule(&file.Rules[i]); err != nil {
			return nil, fmt.Errorf("rule %d: %w", i+1, err)
		}
	}
	return parsed, nil
}

// checkMembers rejects what encoding/json would ignore in the next value: nulls, and all but the last
// member of the same name. Either could lift a restriction. Two names are the same if fold maps them
// to the same text. The value must be valid JSON.
func checkMembers(d *json.Decoder, name string, fold func(string) string) error {
	token, _ := d.Token()
	if token == nil {
		return fmt.Errorf("%q is or contains null: give it a value, or omit it", name)
	}
	if _, nested := token.(json.Delim); !nested {
		return nil
	}
	seen := make(map[string]bool)
	for d.More() {
		member, inner := name, fold
		if token == json.Delim('{') {
			key, _ := d.Token()
			if member, _ = key.(string); seen[fold(member)] {
				return fmt.Errorf("%q appears twice in one object", member)
			}
			if seen[fold(member)] = true; fold(member) == "claims" {
				inner = strings.Clone // the names of claims are case-sensitive
			}
		}
		if err := checkMembers(d, member, inner); err != nil {
			return err
		}
	}
	_, _ = d.Token() // the closing delimiter
	return nil
}

func parseRule(j *ruleJSON) (r rule, err error) {
	if j.Routes != nil {
		if len(j.Routes) == 0 || j.Worker != nil || j.Class+j.Name != "" || j.Methods != nil {
			return r, errors.New(`"routes" needs an entry such as "GET /*", and cannot be combined with "class", "name", "worker" or "methods"`)
		}
		j.Worker, j.Methods = RoutesWorker, j.Routes
	}
	r = rule{who: whoAuthenticated, claims: j.Claims, class: j.Class, summary: "objects " + j.Class + "/" + j.Name}
	r.worker, _ = j.Worker.(string)
	if j.Who != nil {
		r.who = *j.Who
	}
	key, isKey := strings.CutPrefix(r.who, keySubjectPrefix)
	switch {
	case r.who != whoAnyone && r.who != whoAuthenticated && (!isKey || !keyName.MatchString(key)):
		return r, fmt.Errorf(`"who" is %q: want authenticated, anyone or key:NAME`, r.who)
	case j.Methods != nil && len(j.Methods) == 0:
		return r, errors.New(`"methods" is empty: omit it to allow all methods`)
	case j.Worker != nil && (j.Class != "" || j.Name != ""):
		return r, errors.New(`"worker" cannot be combined with "class" or "name"`)
	case j.Worker != nil && (r.worker == "" || r.worker != wildcard && strings.Contains(r.worker, wildcard)):
		return r, fmt.Errorf(`"worker" is %#v: want the name of a project, or "*" for all projects`, j.Worker)
	case j.Routes != nil:
		r.summary = "routes"
	case j.Worker != nil:
		r.summary = "Worker " + r.worker
	case j.Class == "" || j.Name == "":
		return r, errors.New(`want "class" and "name", or "worker"; each may be "*". For the program's routes, want "routes"`)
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
	if j.Methods != nil {
		r.summary += " (" + strings.Join(j.Methods, ", ") + ")"
	}
	return r, nil
}

// allow reports whether p, which is nil for an anonymous client, may access res.
func (r *Rules) allow(p *principal, res *Resource) bool {
	for i := range r.list {
		if r.list[i].judge(p, res) == allows {
			return true
		}
	}
	return false
}

func (r *rule) judge(p *principal, res *Resource) verdict {
	switch {
	case !covers(r.worker, res.Worker) && !covers(r.class, res.Class):
		return otherTarget
	case r.class != "" && !r.name.matchesAll() && (res.Name == "" || !r.name.match(p, res.Name)): // an ID may stand for any name
		return otherName
	case r.who != whoAnyone && (p == nil || r.who != whoAuthenticated && r.who != p.Identity.Subject):
		return otherClient
	case !r.coversClaims(p):
		return otherClaims
	case len(r.methods) > 0 && !slices.ContainsFunc(r.methods, func(m methodPattern) bool { return m.match(res) }):
		return otherMethod
	}
	return allows
}

// covers reports whether a rule's class or Worker includes that of a request. The wildcard excludes the program's
// routes: Workers that authenticate clients themselves are open to anyone, whereas routes rely on their rules.
func covers(pattern, name string) bool {
	return name != "" && (pattern == name || pattern == wildcard && name != RoutesWorker)
}

func (r *rule) coversClaims(p *principal) bool {
	for name, want := range r.claims {
		if p == nil || !slices.Contains(p.claims[name], want) {
			return false
		}
	}
	return true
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

func (n namePattern) hasPlaceholder() bool {
	return slices.ContainsFunc(n.parts, func(part namePart) bool { return part.claim != "" })
}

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
	path, m.prefix = strings.CutSuffix(path, wildcard)
	m.verb = verb
	m.path, _ = urlpath.Normalize(path)
	verbs := []string{wildcard, MethodWebSocket, "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"}
	switch {
	case !slices.Contains(verbs, verb) || hasPath && (!strings.HasPrefix(m.path, "/") || strings.ContainsAny(path, "*{}?# ")):
		return m, fmt.Errorf(`method %q: want one of %s, optionally followed by a path, as in "POST /join" or "GET /files/*"`,
			text, strings.Join(verbs, ", "))
	case verb == MethodWebSocket && !hasPath:
		return m, fmt.Errorf(`method %q: want a path, as in "WEBSOCKET /", because a class may answer a handshake like any GET request`, text)
	case urlpath.HasDotSegment(m.path):
		return m, fmt.Errorf(`method %q: want a path without the segments "." and "..", which handlers read differently`, text)
	}
	return m, nil
}

// match compares paths as the handler sees them. It does not decode them, because a handler that tells
// "/a%40b" from "/a@b" would run other code than the rule names. For the same reason GET excludes HEAD.
func (m methodPattern) match(res *Resource) bool {
	switch {
	case m.verb != wildcard && m.verb != res.Method:
		return false
	case m.prefix:
		return strings.HasPrefix(res.Path, m.path) && !urlpath.Ambiguous(res.Path)
	}
	return m.path == "" || m.path == res.Path
}
