package deployments

import "github.com/holdfast-dev/holdfast/objects/js"

// serviceResolver connects service bindings to the projects that run on the node.
type serviceResolver struct{ host *ScriptHost }

// Service implements js.ServiceResolver. During a gradual rollout, each call gets a random version.
func (s serviceResolver) Service(name string) (script *js.Script, objects js.ObjectResolver, release func()) {
	r := s.host.acquire(name, randomRolloutKey())
	if r == nil {
		return nil, nil, nil
	}
	return r.script, objectResolver{s.host.node}, r.requests.Done
}
