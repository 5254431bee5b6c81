package js

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// idempotencyKeyDeriver names the object calls of one Worker request that has an idempotency key.
// The client's request and the service calls that it causes each have one, and share the attempt.
type idempotencyKeyDeriver struct {
	attempt *keyedAttempt
	prefix  string // identifies the service call within the client's request
}

// newIdempotencyKeyDeriver returns nil for a request without a key.
func newIdempotencyKeyDeriver(r *http.Request, project string, objects ObjectResolver) (*idempotencyKeyDeriver, error) {
	var body []byte
	if idempotency.HasKey(r, actor.SocketID{}) && r.Body != nil {
		var err error
		if body, err = io.ReadAll(r.Body); err != nil {
			return nil, fmt.Errorf("%w: %w", actor.ErrBody, err)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	key, err := idempotency.KeyOf(r, actor.SocketID{}, body)
	if key == nil {
		return nil, err
	}
	return &idempotencyKeyDeriver{attempt: newKeyedAttempt(r, key, project, objects)}, nil
}

// callName is the name from which a call's key is derived, unless the call log already has a key for
// the call. Calls are numbered separately for each kind.
type callName struct {
	kind   string
	number int
}

func (n callName) String() string { return n.kind + "/" + strconv.Itoa(n.number) }

type callNameKey struct{}

// withKey returns a copy of r that will be sent with a derived key.
func (d *idempotencyKeyDeriver) withKey(object actor.ID, method string, r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), callNameKey{}, d.attempt.nextName(d.prefix+object.String()+"/"+method)))
}

// nested returns the deriver for the callee of a service call.
func (d *idempotencyKeyDeriver) nested(kind string) *idempotencyKeyDeriver {
	return &idempotencyKeyDeriver{attempt: d.attempt, prefix: d.attempt.nextName(d.prefix+strconv.Quote(kind)).String() + "/"}
}

// err returns the call error to send to the client if the Worker throws or responds with 500. It
// returns nil if there is no such error or if d is nil.
func (d *idempotencyKeyDeriver) err() error {
	if d == nil {
		return nil
	}
	return d.attempt.err()
}

// classifyCallError reports whether a failed call may have another result in another attempt. It also
// returns the error for the client, or nil if the failure concerns only the Worker.
func classifyCallError(err error) (transient bool, reported error) {
	is := func(target error) bool { return errors.Is(err, target) }
	switch {
	case is(actor.ErrKeyedBody), is(actor.ErrResponseTooLarge):
		return false, err
	case is(actor.ErrKeyInProgress), is(actor.ErrPartiallyApplied), is(actor.ErrKeyReused), is(actor.ErrTooManyIdempotencyKeys):
		return true, err
	case slices.ContainsFunc([]error{
		actor.ErrOutcomeUnknown, actor.ErrOverloaded, actor.ErrRejected, actor.ErrNotOwner, actor.ErrClosing, actor.ErrStorageFull,
	}, is):
		return true, actor.ErrOutcomeUnknown // not a rejection: other calls of the request may have taken effect
	}
	return false, nil
}

// callDigest is equal for calls that have the same object, method and arguments.
type callDigest [sha256.Size]byte

// digestOf returns the digest of a call. It omits the origin and the header values that the call has
// taken over from the client's request, because a retry can take another route.
func digestOf(object actor.ID, call *http.Request, keyed bool, client *http.Request) callDigest {
	hash := sha256.New()
	method := requestmeta.RPCMethod(call.Context())
	if _, fetches := fetchScheme(method); fetches {
		method = fetchMethod
	}
	_, _ = fmt.Fprintf(hash, "%t %s %q %q %q %q", keyed, object, method, call.Method, relativeOrigin(call.URL, client), call.URL.RequestURI())
	for _, name := range slices.Sorted(maps.Keys(call.Header)) {
		if !isPerAttemptHeader(name) && !passesOn(call, client, name) {
			_, _ = fmt.Fprintf(hash, " %q %q", name, strings.Join(call.Header[name], ", "))
		}
	}
	_, _ = io.WriteString(hash, headerSelection(call, client))
	if _, _ = io.WriteString(hash, "\n"); call.GetBody != nil {
		body, _ := call.GetBody() // the body is in memory, so neither call can fail
		_, _ = io.Copy(hash, body)
	}
	return callDigest(hash.Sum(nil))
}

// relativeOrigin returns the scheme, host name and port of a call. If the host name is the client's, each
// part that equals the client's is "=". Different origins thus stay different within an attempt.
func relativeOrigin(call *url.URL, client *http.Request) [3]string {
	own, route := [3]string{call.Scheme, strings.ToLower(call.Hostname()), call.Port()}, &url.URL{Host: client.Host}
	if !strings.EqualFold(call.Hostname(), route.Hostname()) {
		return own
	}
	for i, sent := range [3]string{clientScheme(client), own[1], route.Port()} {
		if own[i] == sent {
			own[i] = "="
		}
	}
	return own
}

// passesOn reports whether a call has a header of the client's request, with the same value.
func passesOn(call, client *http.Request, name string) bool {
	own, sent := call.Header[name], client.Header[name]
	return len(own) > 0 && len(sent) > 0 && strings.Join(own, ", ") == strings.Join(sent, ", ")
}

// headerSelection describes which of the client's headers a call passes on. Without it, a reordered retry
// could take one call for another and send the first again. A Worker either picks a few headers or
// removes a few, so the shorter list is the one that stays the same if a retry has additional headers.
func headerSelection(call, client *http.Request) string {
	var passed, omitted []string
	for _, name := range slices.Sorted(maps.Keys(client.Header)) {
		switch {
		case isPerAttemptHeader(name):
		case passesOn(call, client, name):
			passed = append(passed, name)
		default:
			omitted = append(omitted, name)
		}
	}
	if len(omitted) < len(passed) {
		return fmt.Sprintf(" all but %q", omitted)
	}
	return fmt.Sprintf(" only %q", passed)
}

// isPerAttemptHeader reports whether a header describes the delivery of a call, not its meaning.
func isPerAttemptHeader(name string) bool {
	switch name {
	case "Traceparent", "Tracestate", "X-Request-Id", headerCallbacks, headerServiceChain:
		return true
	}
	return false
}
