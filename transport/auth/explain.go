package auth

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/transport/reload"
)

// A verdict is the first respect in which a rule does not match a request. A later value means that
// the rule came closer to allowing it.
type verdict uint8

const (
	otherTarget verdict = iota
	otherName
	otherClient
	otherClaims
	otherMethod
	allows
)

func (v verdict) String() string {
	return [...]string{
		otherTarget: "is for another class or Worker",
		otherName:   `does not match the object's name (if the request has an ID instead, only "*" does)`,
		otherClient: `is for other clients; see "who"`,
		otherClaims: "needs claims that the client lacks",
		otherMethod: "does not list this method and path",
		allows:      "allows the request",
	}[v]
}

// LoadRules reads a rules file, with the checks that a node applies.
func LoadRules(path string) (*Rules, error) {
	file, err := reload.Load("authorization rules", func(contents []string) (*Rules, error) { return parseRules(contents[0]) }, path)
	if err != nil {
		return nil, err
	}
	return file.Get(), nil
}

// Len returns the number of rules.
func (r *Rules) Len() int { return len(r.list) }

// Anonymous describes each rule that admits clients without a credential.
func (r *Rules) Anonymous() []string {
	open := []string{}
	for i := range r.list {
		if rule := &r.list[i]; rule.who == whoAnyone && len(rule.claims) == 0 && !rule.name.hasPlaceholder() {
			open = append(open, fmt.Sprintf("rule %d: %s", i+1, rule.summary))
		}
	}
	return open
}

// Explanation says how the rules decide a request. Its JSON encoding is stable.
type Explanation struct {
	Allowed bool `json:"allowed"`
	// Rule is the number of the first rule that allows the request, or else of the one that comes
	// closest. Rules are numbered from 1. It is 0 if no rule is for the class or Worker.
	Rule   int    `json:"rule"`
	Reason string `json:"reason"` // such as "rule 2 does not list this method and path"
	// Rules has one such text for every rule.
	Rules []string `json:"rules"`
}

// Explain decides a request of a client with the given subject and claims. An empty subject means an
// anonymous client.
func (r *Rules) Explain(subject string, claims map[string]any, res Resource) Explanation {
	var p *principal
	if subject != "" {
		p = &principal{claims: flattenClaims(claims)}
		p.Identity.Subject, p.claims["sub"] = subject, []string{subject}
	}
	e := r.explain(p, &res)
	e.Rules = make([]string, len(r.list))
	for i := range r.list {
		e.Rules[i] = fmt.Sprintf("rule %d %s", i+1, r.list[i].judge(p, &res))
	}
	return e
}

// explain leaves Explanation.Rules empty.
func (r *Rules) explain(p *principal, res *Resource) Explanation {
	number, best := 0, otherTarget
	for i := range r.list {
		if v := r.list[i].judge(p, res); v > best {
			number, best = i+1, v
		}
	}
	if number == 0 {
		return Explanation{Reason: "no rule is for this class or Worker"}
	}
	return Explanation{Allowed: best == allows, Rule: number, Reason: fmt.Sprintf("rule %d %s", number, best)}
}

// Explain says how the current rules decide the grant's request. It leaves Explanation.Rules empty.
func (g *Grant) Explain() Explanation {
	return g.service.rules().explain(g.principal.Load(), &g.resource)
}
