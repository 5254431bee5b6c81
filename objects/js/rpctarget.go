package js

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// This file connects targets.js to calls between objects. See "RPC targets" in DESIGN.md.

// The RPC methods that reach an object's export table. Programs cannot call a method whose name
// starts with targetPrefix.
const (
	targetPrefix  = requestmeta.FollowUpPrefix
	targetCall    = targetPrefix + "call"    // calls a target
	targetControl = targetPrefix + "control" // answers a callback, or releases a target
	targetPoll    = targetPrefix + "poll"    // waits for callbacks
)

// targetMethod returns the method for a number that targets.js passes to stub.invoke.
func targetMethod(number int64) string {
	return [...]string{targetCall, targetControl, targetPoll}[number]
}

// headerCallbacks has the token of the queue for a Worker's targets. It is not in the payload, so
// that a retry with the same idempotency key has the same fingerprint.
const headerCallbacks = "Js-Callbacks"

// targetAddress locates a target in the export table of an object.
type targetAddress struct {
	Class string `json:"class"`
	Name  string `json:"name,omitempty"` // preferred, so that a stale stub cannot start the object without its name
	ID    string `json:"id"`
	Token string `json:"token"`
}

// targetEntryPoints are the functions of targets.js that Go calls.
type targetEntryPoints struct {
	adopt, attach, exportTargets, importTarget, importCallbacks, serveTarget, withCallbacks engine.Value
	keepAlive, discardTargets, discardOnFailure                                             engine.Value
}

func (e *targetEntryPoints) load(prelude engine.Value) error {
	functions, err := prelude.Get("targets")
	defer functions.Free()
	for name, place := range map[string]*engine.Value{
		"adopt": &e.adopt, "attach": &e.attach, "exportTargets": &e.exportTargets, "importTarget": &e.importTarget,
		"importCallbacks": &e.importCallbacks, "serveTarget": &e.serveTarget, "withCallbacks": &e.withCallbacks,
		"keepAlive": &e.keepAlive, "discardTargets": &e.discardTargets, "discardOnFailure": &e.discardOnFailure,
	} {
		if err == nil {
			*place, err = functions.Get(name)
		}
	}
	return err
}

// targetObjectFunctions returns the host functions of targets.js that take an object's number.
func targetObjectFunctions() map[string]objectHostFunction {
	return map[string]objectHostFunction{"pack": packCallback, "afterCommit": afterCommit, "address": addressOf}
}

// targetFunctions returns the other host functions of targets.js.
func (v *vm) targetFunctions() map[string]func(arguments) (engine.Value, error) {
	return map[string]func(arguments) (engine.Value, error){
		"exportTable": v.exportTable, "unpack": v.unpackCallback, "forgetTarget": v.forgetTarget, "connect": v.connect,
		"token": func(arguments) (engine.Value, error) { return v.js.String(rand.Text()), nil },
		"objectNumber": func(arguments) (engine.Value, error) {
			return engine.Number(float64(v.turn.usage.turnOwnerID)), nil
		},
		"packError": func(args arguments) (engine.Value, error) {
			text, _ := json.Marshal(remoteErrorOf(thrown(args.at(0)))) // cannot fail
			return v.js.String(string(text)), nil
		},
		"unpackError": func(args arguments) (engine.Value, error) {
			var remote remoteError
			if err := json.Unmarshal([]byte(args.at(0).Text()), &remote); err != nil {
				return engine.Undefined(), fmt.Errorf("js: decode remote exception: %w", err)
			}
			return remote.value(v.js), nil
		},
	}
}

// exportTable returns the table of the running object. Its argument is a function that creates one.
func (v *vm) exportTable(args arguments) (engine.Value, error) {
	o, ok := v.turn.turnOwner.(*object)
	if !ok {
		return engine.Undefined(), errTargetBetweenWorkers()
	}
	var err error
	if o.exported.IsUndefined() {
		o.exported, err = args.at(0).Call(engine.Undefined())
	}
	return o.exported.Dup(), err
}

func errTargetBetweenWorkers() error {
	return &engine.Error{
		Name: "DataCloneError",
		Message: "A Worker cannot pass a function, RpcTarget or RPC stub to a service, and a service cannot return one. " +
			"Send plain data, or call a Durable Object.",
	}
}

func errCallbackStream() error {
	return &engine.Error{Name: "DataCloneError", Message: "A stream cannot be passed to or returned by a function of a Worker."}
}

// exportTargets makes the targets of a payload callable. Those of an object get addresses. It sets
// p.targets.
func (v *vm) exportTargets(p *packedPayload, entries []*encodedWebObject, targets []engine.Value, role payloadRole) (err error) {
	args := append([]engine.Value{engine.Bool(role == asResult)}, targets...)
	o, ok := v.turn.turnOwner.(*object)
	switch {
	case !ok && role != asObjectArguments:
		return errTargetBetweenWorkers()
	case !ok:
		p.targets, err = v.targets.adopt.Call(engine.Undefined(), args...)
		return err
	}
	if p.targets, err = v.targets.exportTargets.Call(engine.Undefined(), args...); err != nil {
		return err
	}
	tokens, err := texts(p.targets)
	if err != nil {
		return err
	}
	for i, token := range tokens {
		entries[i].Target = &targetAddress{
			Class: o.state.Class(), Name: o.state.Name(), ID: o.state.ID().String(), Token: token,
		}
	}
	// An open transaction would take the table's timers for its own, and wait for them.
	return o.holdInTransaction(heldOutput{fail: func(error) {}, start: func() error {
		_, err := v.targets.keepAlive.Call(engine.Undefined())
		return err
	}})
}

// discardTargets disposes of the targets of a payload that will not arrive. It borrows targets.
func (v *vm) discardTargets(targets engine.Value) {
	if !targets.IsUndefined() {
		_, _ = v.targets.discardTargets.Call(engine.Undefined(), targets) // fails only if the turn is being ended
	}
}

// startWithTargets is start for a request that may contain targets; see packedPayload.targets. It frees
// targets.
func (s *stub) startWithTargets(r *http.Request, read func(callResult) (engine.Value, error), targets engine.Value) (engine.Value, error) {
	promise, err := s.start(r, read)
	if targets.IsUndefined() {
		return promise, err
	}
	defer targets.Free()
	if err != nil {
		s.vm.discardTargets(targets)
		return promise, err
	}
	defer promise.Free()
	if _, ok := s.owner.(*object); ok {
		return s.vm.targets.discardOnFailure.Call(engine.Undefined(), promise, targets)
	}
	return s.withToken(s.vm.targets.withCallbacks, r.Header.Get(headerCallbacks), targets, promise)
}

// importTargets sets objects[i] to a stub for each target p.webObjects[i]. It returns the stubs, which
// objects owns.
func (v *vm) importTargets(p *rpcPayload, objects []engine.Value) (stubs []engine.Value, err error) {
	var callbacks []int
	for i, e := range p.webObjects {
		switch {
		case e.Class != classTarget:
		case e.Target == nil:
			callbacks = append(callbacks, i)
		default:
			if objects[i], err = v.importTarget(e.Target); err != nil {
				return nil, err
			}
			stubs = append(stubs, objects[i])
		}
	}
	if len(callbacks) == 0 {
		return stubs, nil
	}
	if p.callbacks == "" {
		return nil, errors.New("js: read RPC payload: a function has no address")
	}
	token := v.js.String(p.callbacks)
	defer token.Free()
	list, err := v.targets.importCallbacks.Call(engine.Undefined(), token, engine.Number(float64(len(callbacks))))
	if err != nil {
		return nil, err
	}
	defer list.Free()
	for index, i := range callbacks {
		if objects[i], err = list.Index(index); err != nil {
			return nil, err
		}
		stubs = append(stubs, objects[i])
	}
	return stubs, nil
}

func (v *vm) importTarget(address *targetAddress) (engine.Value, error) {
	s, err := v.stubAt(address.Class, address.Name, address.ID)
	if err != nil {
		return engine.Undefined(), err
	}
	return s.withToken(v.targets.importTarget, address.Token)
}

func (v *vm) stubAt(class, name, id string) (*stub, error) {
	target, err := v.turn.turnOwner.resolve(class, name, id)
	return &stub{vm: v, owner: v.turn.turnOwner, target: target}, err
}

// addressOf returns the arguments with which connect reaches the object.
func addressOf(o *object, _ arguments) (engine.Value, error) {
	js := o.vm.js
	return js.Array(js.String(o.state.Class()), js.String(o.state.Name()), js.String(o.state.ID().String())), nil
}

// connect returns the invoke function of a new stub.
func (v *vm) connect(args arguments) (engine.Value, error) {
	s, err := v.stubAt(args.at(0).Text(), args.at(1).Text(), args.at(2).Text())
	if err != nil {
		return engine.Undefined(), err
	}
	return v.js.Handle(s, s.invoke), nil
}

// withToken calls a function of targets.js with the stub's invoke function, the token of an entry in
// the callee's export table, and args. A Worker releases the entry when its request ends.
func (s *stub) withToken(function engine.Value, token string, args ...engine.Value) (engine.Value, error) {
	v := s.vm
	own := []engine.Value{v.js.Handle(s, s.invoke), v.js.String(token)}
	defer free(own)
	if c, ok := s.owner.(*workerRequest); ok {
		release := v.js.Array(v.js.String("release"), v.js.String(token))
		defer release.Free()
		r, _, err := v.rpcRequest(targetControl, release, asArguments)
		if err != nil {
			return engine.Undefined(), err
		}
		c.releaseAtEnd(token, s.target, r)
	}
	return function.Call(engine.Undefined(), append(own, args...)...)
}

// polling returns a function like settle for a poll that has just been started. As in workerd, a
// request does not outlast its response just because an object has kept one of its functions.
func (c *workerRequest) polling(settle func(callResult)) func(callResult) {
	add := func(n int) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.polls += n
	}
	add(1)
	return func(a callResult) {
		add(-1)
		settle(a)
	}
}

// releaseAtEnd arranges for r to be sent to target when the request ends, unless the token is
// forgotten first. No JavaScript can run at that point.
func (c *workerRequest) releaseAtEnd(token string, target callee, r *http.Request) {
	if c.releases == nil {
		c.releases = make(map[string]func() bool)
	}
	c.releases[token] = context.AfterFunc(c.ctx, func() {
		// Errors are ignored, because a target that is not released expires.
		//nolint:errcheck // Workers resolve to nothing else
		_ = target.(ObjectHandle).Start(context.WithoutCancel(c.ctx), r, func(response *http.Response, err error) {
			if err == nil {
				_ = response.Body.Close()
			}
		})
	})
}

// forgetTarget undoes releaseAtEnd.
func (v *vm) forgetTarget(args arguments) (engine.Value, error) {
	token := args.at(0).Text()
	if c, ok := v.turn.turnOwner.(*workerRequest); ok && c.releases[token] != nil {
		c.releases[token]()
		delete(c.releases, token)
	}
	return engine.Undefined(), nil
}

// maxCallbackBytes limits the arguments of a call to a Worker's target, so that they fit into the
// result of a poll.
const maxCallbackBytes = maxRPC / 2

// packCallback encodes the arguments of a call to a Worker's target.
func packCallback(o *object, args arguments) (engine.Value, error) {
	p, err := o.vm.packAs(args.at(0), asArguments)
	switch {
	case err != nil:
		return engine.Undefined(), err
	case p.stream != nil:
		o.vm.discard(p)
		return engine.Undefined(), errCallbackStream()
	case len(p.head) > maxCallbackBytes:
		o.vm.discard(p)
		return engine.Undefined(), engine.RangeError("The arguments for a function of a Worker are limited to %dMiB.", maxCallbackBytes>>20)
	}
	p.targets.Free()
	return o.vm.js.Bytes(p.head), nil
}

func (v *vm) unpackCallback(args arguments) (engine.Value, error) {
	data, _ := args.at(0).Data()
	p, err := readPayload(bytes.NewReader(data))
	if err != nil {
		return engine.Undefined(), err
	}
	return v.unpack(p)
}

// afterCommit returns a promise that is fulfilled when an outgoing call that starts now would be sent.
// Like such a call, it counts as an effect of the invocation.
func afterCommit(o *object, _ arguments) (engine.Value, error) {
	work, err := o.begin(o.vm.turn.ctx)
	if err != nil {
		return engine.Undefined(), err
	}
	promise, resolver := o.vm.js.Promise()
	work.AfterCommit(func(err error) {
		work.Resume(func(ended error) {
			switch {
			case ended != nil:
				resolver.Free()
			case err != nil:
				resolver.Reject(o.vm.js.ErrorOf(err))
			default:
				resolver.Resolve(engine.Undefined())
			}
		})
	})
	return promise, nil
}
