package actor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
)

// MethodOf is a typed method of objects of type T, made by [Method].
type MethodOf[T any] struct {
	name     string
	call     func(object T, ctx context.Context, body []byte) (reply any, err error)
	internal bool
}

// Internal returns a copy of the method that only other objects may call. Clients get
// ErrInternalOnly (status 403).
func (m MethodOf[T]) Internal() MethodOf[T] {
	m.internal = true
	return m
}

// Method declares a typed method:
//
//	func (q *Quiz) Join(ctx context.Context, in JoinRequest) (JoinReply, error)
//
//	actor.ClassOf(NewQuiz, actor.Method("join", (*Quiz).Join))
//
// Objects call it with [Invoke], and clients with POST /{name}. In and Out are encoded as JSON, and
// limited to 1 MiB and 8 MiB. A method has the same guarantees as any other handler.
//
// A returned [Error] reaches the caller unchanged. Any other error is logged, and the caller gets
// only its ID. Returning an error keeps the method's writes; a panic discards them.
func Method[T, In, Out any](name string, method func(object T, ctx context.Context, in In) (Out, error)) MethodOf[T] {
	return MethodOf[T]{name: name, call: func(object T, ctx context.Context, body []byte) (any, error) {
		var in In
		if err := decodeArgument(body, &in); err != nil {
			return nil, err
		}
		return method(object, ctx, in)
	}}
}

// ClassOf returns a class with the constructor start and the given typed methods. If T implements
// http.Handler, it receives all other requests. Otherwise an unknown path gets a 404 that lists the
// methods.
func ClassOf[T any](start func(ctx context.Context, state State) (T, error), methods ...MethodOf[T]) Class {
	table, internal := make(map[string]MethodOf[T], len(methods)), make(map[string]bool)
	var names []string
	var errs []error
	for _, m := range methods {
		if !methodName.MatchString(m.name) {
			errs = append(errs, fmt.Errorf("method %q: a name is a letter and up to 63 letters, digits, '-' or '_' after it", m.name))
		}
		if _, duplicate := table[m.name]; duplicate {
			errs = append(errs, fmt.Errorf("method %q is declared twice", m.name))
		}
		table[m.name], internal[m.name] = m, m.internal
		names = append(names, m.name)
	}
	slices.Sort(names)
	return Class{internalMethods: internal, methodsErr: errors.Join(errs...), New: func(ctx context.Context, state State) (http.Handler, error) {
		object, err := start(ctx, state)
		if err != nil {
			return nil, err
		}
		handler, _ := any(object).(http.Handler)
		return &methodHandler[T]{object: object, state: state, methods: table, names: names, fallback: handler}, nil
	}}
}

var methodName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_-]{0,63}$`)

// methodHandler routes requests to the typed methods of an object.
type methodHandler[T any] struct {
	object   T
	state    State
	methods  map[string]MethodOf[T]
	names    []string     // sorted keys of methods
	fallback http.Handler // nil unless the object is an http.Handler
}

// Unwrap returns the object, in which the runtime looks for the optional handler interfaces.
func (h *methodHandler[T]) Unwrap() any { return h.object }

// ServeHTTP implements http.Handler.
func (h *methodHandler[T]) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := r.URL.EscapedPath()[1:] // the runtime's paths begin with a slash
	method, known := h.methods[name]
	switch {
	case known && r.Method == http.MethodPost:
		body, err := methodBody(r)
		var reply any
		if err == nil {
			reply, err = method.call(h.object, r.Context(), body)
		}
		h.respond(w, name, reply, err)
	case h.fallback != nil:
		h.fallback.ServeHTTP(w, r)
	case known:
		w.Header().Set("Allow", http.MethodPost)
		h.respond(w, name, nil, &Error{Status: http.StatusMethodNotAllowed, Code: "method_not_allowed", Message: "Use POST to call a method."})
	default:
		h.respond(w, name, nil, &Error{
			Status: http.StatusNotFound, Code: "unknown_method",
			Message: fmt.Sprintf("Unknown method. Available methods: %q.", h.names),
		})
	}
}

// respond writes a result or an error. A result that cannot be encoded is a failure of the method.
func (h *methodHandler[T]) respond(w http.ResponseWriter, method string, reply any, err error) {
	status, body := http.StatusOK, []byte(nil)
	if err == nil {
		body, err = encodeJSON(reply)
	}
	if err == nil && len(body) > maxReplyBytes {
		err = fmt.Errorf("a reply of %d bytes, want at most %d", len(body), maxReplyBytes)
	}
	if err != nil {
		appErr, ok := errors.AsType[*Error](err)
		if !ok {
			appErr = h.fault(method, err)
		}
		status, body = appErr.encode()
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(append(body, '\n')) // fails only if the response can no longer be delivered
}

// fault logs an internal error and returns an Error that reveals only its ID.
func (h *methodHandler[T]) fault(method string, err error) *Error {
	id := NewFaultError().ID
	h.state.Log().Error("method failed", "method", method, "fault", id, "error", err)
	return &Error{
		Status: http.StatusInternalServerError, Code: "method_failed", ID: id,
		Message: "The method failed. The node's log has the details under this id.",
	}
}
