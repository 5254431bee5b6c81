package actor

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// Caller makes calls to one object: a [Stub] does from another object, and an Object of
// package holdfast from the program that runs the node.
type Caller interface {
	Do(ctx context.Context, r *http.Request) (*http.Response, error)
}

// Invoke calls a typed method of another object and waits for its reply:
//
//	reply, err := actor.Invoke[JoinReply](ctx, stub, "join", JoinRequest{Player: name})
//
// It is Do in other words: the same order of calls, the same outside wait,
// the same outcomes. The error is an [*Error] if the object answered with one; any
// other says what is known of the call. Fields of the reply that Out does not have
// are left out, so that the callee may learn new ones first. A method of a class in JavaScript is called in the same way.
func Invoke[Out any](ctx context.Context, object Caller, method string, in any) (out Out, err error) {
	body, err := encodeJSON(in)
	if err != nil {
		return out, fmt.Errorf("actor: encode the argument of %s: %w", method, err)
	}
	r, err := http.NewRequestWithContext(requestmeta.WithRPC(ctx, method), http.MethodPost, "http://object/"+method, bytes.NewReader(body))
	if err != nil {
		return out, fmt.Errorf("actor: call method %q: %w", method, err)
	}
	r.Header.Set("Content-Type", "application/json")
	resp, err := object.Do(ctx, r)
	if err != nil {
		return out, err
	}
	reply, err := io.ReadAll(io.LimitReader(resp.Body, maxReplyBytes))
	if err = errors.Join(err, resp.Body.Close()); err != nil {
		return out, err
	}
	if resp.StatusCode != http.StatusOK {
		return out, errorOf(resp.StatusCode, reply)
	}
	if err := json.Unmarshal(reply, &out); err != nil {
		return out, fmt.Errorf("actor: decode the reply of %s: %w", method, err)
	}
	return out, nil
}
