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

// Caller sends requests to one object. [Stub] and holdfast.Object implement it.
type Caller interface {
	Do(ctx context.Context, r *http.Request) (*http.Response, error)
}

// Invoke calls a typed method of a Go or JavaScript object and waits for the result:
//
//	reply, err := actor.Invoke[JoinReply](ctx, stub, "join", JoinRequest{Player: name})
//
// It is a yield point, with the ordering and outcomes of [Stub.Do]. An error response from the
// object is returned as an [*Error]. Unknown fields in the result are ignored, so the callee can be
// upgraded first.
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
		return out, decodeError(resp.StatusCode, reply)
	}
	if err := json.Unmarshal(reply, &out); err != nil {
		return out, fmt.Errorf("actor: decode the reply of %s: %w", method, err)
	}
	return out, nil
}
