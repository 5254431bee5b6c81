package adminapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// The identity of an operator's call has this issuer, and the name of the token after the prefix as its subject.
const (
	operatorIssuer = "holdfast:admin"
	operatorPrefix = "admin:"
)

const (
	invokeTimeout    = 20 * time.Second // leaves time to respond before the listener's write timeout
	maxArgumentBytes = 1 << 20          // see actor.Method
)

// methodName matches the methods of Go and JavaScript classes, but not the names that the runtime uses itself.
var methodName = regexp.MustCompile(`^[A-Za-z_$][A-Za-z0-9_$-]{0,63}$`)

// MethodList is the response to GET /object/methods.
type MethodList struct {
	// Methods has the public typed methods of a Go class. Those of a JavaScript class are not known.
	Methods []string `json:"methods"`
}

// MethodResult is the response to POST /object/invoke. It means that the method has run.
type MethodResult struct {
	Result json.RawMessage `json:"result"` // null if there is an Error
	Error  *MethodError    `json:"error"`
}

// MethodError is an error that a method has returned, or an exception that it has thrown.
type MethodError struct {
	Status  int    `json:"status"`
	Code    string `json:"code"`
	Message string `json:"message"`
	ID      string `json:"id"` // of an entry in the owner's log; may be empty
}

// classOf returns the class of the request's object.
func (a *API) classOf(r *http.Request) (*actor.Class, error) {
	o := a.object(r)
	if o.Err == nil {
		if class, err := a.Host.Classes().Find(o.Target.Class); err == nil {
			return &class.Class, nil
		}
		o.Err = actor.ErrUnknownClass // it has just been removed
	}
	return nil, invalidObject(o)
}

func (a *API) handleMethods(r *http.Request) (MethodList, error) {
	list := MethodList{Methods: []string{}}
	class, err := a.classOf(r)
	if err == nil && !class.Protected {
		for _, method := range class.PublicMethods() {
			list.Methods = append(list.Methods, method.Name)
		}
	}
	return list, err
}

// handleInvoke calls a method once, on behalf of the operator. The object treats it as a client's call.
func (a *API) handleInvoke(r *http.Request) (MethodResult, error) {
	method := r.URL.Query().Get("method")
	switch class, err := a.classOf(r); {
	case err != nil:
		return MethodResult{}, err
	case class.Protected:
		return MethodResult{}, &admin.Error{Status: http.StatusForbidden, Code: "protected", Message: "Operators cannot call this class."}
	case !methodName.MatchString(method):
		return MethodResult{}, &admin.Error{
			Status: http.StatusBadRequest, Code: "bad_method", Message: "The method's name must have 1 to 64 letters, digits, '_', '$' or '-'.",
		}
	}
	argument, err := readArgument(r.Body)
	if err != nil {
		return MethodResult{}, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), invokeTimeout)
	defer cancel()
	ctx = actor.WithIdentity(ctx, actor.Identity{Issuer: operatorIssuer, Subject: operatorPrefix + admin.CallerOf(r).Name})
	result, err := actor.Invoke[json.RawMessage](ctx, a.object(r), method, argument)
	if failure, ok := errors.AsType[*actor.Error](err); ok {
		if failure.Status < http.StatusMultipleChoices { // an HTTP handler has succeeded with a status other than 200
			return MethodResult{}, nil
		}
		return MethodResult{Error: (*MethodError)(failure)}, nil
	}
	if err != nil {
		return MethodResult{}, invokeFailure(err)
	}
	return MethodResult{Result: result}, nil
}

// readArgument returns nil, which is encoded as null, for an empty body.
func readArgument(body io.Reader) (json.RawMessage, error) {
	argument, err := io.ReadAll(io.LimitReader(body, maxArgumentBytes+1))
	switch {
	case err != nil || len(argument) > maxArgumentBytes:
	case len(bytes.TrimSpace(argument)) == 0:
		return nil, nil
	case json.Valid(argument):
		return argument, nil
	}
	return nil, &admin.Error{
		Status: http.StatusBadRequest, Code: "bad_argument", Message: "The argument must be JSON of at most 1 MiB.", Err: err,
	}
}

// invokeFailure returns the response to a call that has got neither a result nor an error from its method.
func invokeFailure(err error) error {
	cause := problem.Of(err)
	if runtime, ok := errors.AsType[*actor.RuntimeError](err); ok {
		cause = problem.Problem{Status: runtime.Status, Code: runtime.Code, Message: runtime.Message}
		err = fmt.Errorf("%s %s", runtime.Code, runtime.ID) // the message may quote the argument, which must stay out of the log
	}
	if cause.Status == http.StatusGatewayTimeout { // its message recommends an idempotency key, which this endpoint lacks
		cause.Message = "The object's owner has not confirmed the call. Check the object before you retry."
	}
	if cause.Status == http.StatusInternalServerError || cause.Status == http.StatusGatewayTimeout {
		return &admin.Error{Status: http.StatusServiceUnavailable, Code: "outcome_unknown", Message: cause.Message, Err: err}
	}
	return &admin.Error{Status: http.StatusConflict, Code: "rejected", Message: cause.Message, Err: err}
}
