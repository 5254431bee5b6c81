package actor

import (
	"bytes"
	"context"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// A MethodRef is the name of a typed method, with the types of its argument and result. Declare it as a
// constant, and use it both in [Method] and in calls. The compiler then checks that they agree:
//
//	const pay actor.MethodRef[Bill, int] = "pay"
//
//	actor.ClassOf(NewWallet, actor.Method(pay, (*Wallet).Pay))
//
//	balance, err := pay.Call(ctx, state.Object("Wallet", user), bill)
type MethodRef[In, Out any] string

// Call is [Invoke] for this method.
func (m MethodRef[In, Out]) Call(ctx context.Context, object Caller, in In) (Out, error) {
	return Invoke[Out](ctx, object, string(m), in)
}

// MethodInfo describes a typed method.
type MethodInfo struct {
	Name    string
	In, Out reflect.Type // of the argument and the result
}

// MethodOf is a typed method of objects of type T, made by [Method].
type MethodOf[T any] struct {
	info     MethodInfo
	call     func(object T, ctx context.Context, body []byte) (reply any, err error)
	function reflect.Type
	internal bool
	open     func(object T, ctx context.Context, socket Socket) error // set instead of call by OnSocket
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
// Objects call it through a [MethodRef], and clients with POST /{name}. In and Out are encoded as JSON, and
// limited to 1 MiB and 8 MiB. A method has the same guarantees as any other handler.
//
// Unknown fields of the argument and of the result are ignored, so either can gain a field in a
// rolling upgrade.
//
// A returned [Error] reaches the caller unchanged. Any other error is logged, and the caller gets
// only its ID. Returning an error keeps the method's writes; a panic discards them.
func Method[T, In, Out any](name MethodRef[In, Out], method func(object T, ctx context.Context, in In) (Out, error)) MethodOf[T] {
	call := func(object T, ctx context.Context, body []byte) (any, error) {
		var in In
		if err := decodeArgument(body, &in); err != nil {
			return nil, err
		}
		out, err := method(object, ctx, in)
		return &out, err // encoding/json calls a MarshalJSON method with a pointer receiver only on addressable values
	}
	info := MethodInfo{Name: string(name), In: reflect.TypeFor[In](), Out: reflect.TypeFor[Out]()}
	return MethodOf[T]{info: info, function: reflect.TypeOf(method), call: call}
}

// OnSocket makes a class accept WebSockets at the path "/", and declares the method that receives each new one:
//
//	actor.ClassOf(NewPlayer, actor.OnSocket((*Player).Connect))
//
// The method does not run when a session resumes. If it returns an error, its writes are kept, the error is
// logged, and the socket is closed with 1011, so that a client library connects again. To see the request, to
// refuse it or to set [SocketOptions], implement http.Handler and call [State.AcceptSocket] instead.
func OnSocket[T any](method func(object T, ctx context.Context, socket Socket) error) MethodOf[T] {
	return MethodOf[T]{function: reflect.TypeOf(method), open: method}
}

// ClassOf returns a class with the constructor start and the given typed methods. If T implements
// http.Handler, it receives all other requests. Otherwise an unknown path gets a 404 that lists the
// methods, except for internal ones. So does a POST that the handler takes for a failed WebSocket
// upgrade.
func ClassOf[T any](start func(ctx context.Context, state State) (T, error), methods ...MethodOf[T]) Class {
	table, internal := make(map[string]MethodOf[T], len(methods)), make(map[string]bool)
	var names []string
	var public []MethodInfo
	var types []reflect.Type
	var errs []error
	var open func(T, context.Context, Socket) error
	for _, m := range methods {
		types = append(types, m.function)
		if m.open != nil {
			if open != nil || m.internal {
				errs = append(errs, errors.New("OnSocket must be declared once, and cannot be internal"))
			}
			open = m.open
			continue
		}
		if !methodName.MatchString(m.info.Name) {
			errs = append(errs, fmt.Errorf("method %q: the name must be a letter followed by up to 63 letters, digits, '-' or '_'", m.info.Name))
		}
		if _, duplicate := table[m.info.Name]; duplicate {
			errs = append(errs, fmt.Errorf("method %q is declared twice", m.info.Name))
		}
		table[m.info.Name], internal[m.info.Name] = m, m.internal
		if !m.internal {
			names, public = append(names, m.info.Name), append(public, m.info)
		}
	}
	slices.Sort(names)
	slices.SortFunc(public, func(a, b MethodInfo) int { return strings.Compare(a.Name, b.Name) })
	construct := func(ctx context.Context, state State) (http.Handler, error) {
		object, err := start(ctx, state)
		if err != nil {
			return nil, err
		}
		handler, _ := any(object).(http.Handler)
		return &methodHandler[T]{object: object, state: state, methods: table, names: names, open: open, fallback: handler}, nil
	}
	class := Class{New: construct, internalMethods: internal, publicMethods: public, methodTypes: types}
	class.methodsErr = errors.Join(append(errs, class.ValidateType(reflect.TypeFor[T]()))...)
	return class
}

var methodName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_-]{0,63}$`)

type methodHandler[T any] struct {
	object   T
	state    State
	methods  map[string]MethodOf[T]
	names    []string                               // sorted names of the methods that are not internal
	open     func(T, context.Context, Socket) error // nil without OnSocket
	fallback http.Handler                           // nil unless the object is an http.Handler
}

// Unwrap returns the object, so that the runtime can check it for the optional handler interfaces.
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
	case name == "" && h.open != nil && r.Method == http.MethodGet:
		h.accept(w, r)
	case h.fallback != nil:
		h.fallback.ServeHTTP(w, r)
		// A misspelled call has reached a handler that expects only WebSockets.
		if object, ok := w.(requestmeta.ObjectWriter); ok && r.Method == http.MethodPost && len(h.methods) > 0 && object.RetractUpgradeError() {
			h.respond(w, name, nil, h.unknown(name))
		}
	case known && !method.internal:
		w.Header().Set("Allow", http.MethodPost)
		h.respond(w, name, nil, rejectCall(http.StatusMethodNotAllowed, "method_not_allowed", "Use POST to call a method."))
	default:
		h.respond(w, name, nil, h.unknown(name))
	}
}

func (h *methodHandler[T]) accept(w http.ResponseWriter, r *http.Request) {
	socket, err := h.state.AcceptSocket(w, r, SocketOptions{})
	switch {
	case errors.Is(err, ErrNotUpgrade) && h.fallback != nil:
		h.fallback.ServeHTTP(w, r)
	case errors.Is(err, ErrNotUpgrade):
		h.respond(w, "", nil, rejectCall(http.StatusBadRequest, "websocket_required", "This path accepts only WebSockets."))
	case err != nil:
		h.respond(w, "", nil, rejectCall(http.StatusServiceUnavailable, "socket_refused", "The object cannot accept a WebSocket now."))
	default:
		if err := h.open(h.object, r.Context(), socket); err != nil {
			h.state.Log().Error("socket method failed", "error", err)
			_ = socket.Close(r.Context(), closeInternalError, "") // fails only if the socket has ended already
		}
	}
}

const closeInternalError = 1011 // RFC 6455, section 7.4.1

func (h *methodHandler[T]) unknown(name string) error {
	return rejectCall(http.StatusNotFound, "unknown_method", "Unknown method %.100q. Available methods: %q.", name, h.names)
}

// rejectedCallError says why a method has not run. It is not a RuntimeError, because a method may return
// one that it has got from another object, after it has had effects of its own.
type rejectedCallError struct{ response Error }

// Error implements error.
func (e *rejectedCallError) Error() string { return e.response.Error() }

func rejectCall(status int, code, format string, args ...any) error {
	return &rejectedCallError{Error{Status: status, Code: code, Message: fmt.Sprintf(format, args...)}}
}

// respond writes a result or an error. If the result cannot be encoded, it writes an error.
func (h *methodHandler[T]) respond(w http.ResponseWriter, method string, reply any, err error) {
	status, body := http.StatusOK, []byte(nil)
	if err == nil {
		body, err = encodeJSON(reply)
	}
	if err == nil && len(body) > maxReplyBytes {
		err = fmt.Errorf("a reply of %d bytes, want at most %d", len(body), maxReplyBytes)
	}
	if err != nil {
		response, ofRuntime := h.responseTo(method, err)
		if ofRuntime {
			requestmeta.MarkProblem(w, response.Code)
		}
		status, body = response.encode()
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(append(body, '\n')) // fails only if the response can no longer be delivered
}

// responseTo returns what the caller may know of err. It logs an internal error, and reveals only its ID.
func (h *methodHandler[T]) responseTo(method string, err error) (response *Error, ofRuntime bool) {
	if refusal, ok := errors.AsType[*Error](err); ok {
		return refusal, false
	}
	if rejection, ok := errors.AsType[*rejectedCallError](err); ok {
		return &rejection.response, true
	}
	if errors.Is(err, ErrObjectFull) {
		return &Error{Status: http.StatusInsufficientStorage, Code: "object_full", Message: "The object has reached its storage quota."}, false
	}
	id := NewFaultError().ID
	h.state.Log().Error("method failed", "method", method, "fault", id, "error", err)
	return &Error{
		Status: http.StatusInternalServerError, Code: "method_failed", ID: id,
		Message: "The method failed. The node's log has the details under this id.",
	}, true
}

// Caller sends requests to one object. [Stub] and holdfast.Object implement it.
type Caller interface {
	Do(ctx context.Context, r *http.Request) (*http.Response, error)
}

// WithIdempotencyKey returns a context that gives a call an idempotency key of up to 255 bytes. Of the
// calls to one object with the same key and identity, only the first runs, and the others get its
// response; if they differ from it, they fail with [ErrKeyReused]. Use the context for one call only.
//
// An Idempotency-Key header has no such effect on a call, so a handler can pass on a client's headers
// without letting that client replay the call's response.
func WithIdempotencyKey(ctx context.Context, key string) context.Context {
	return requestmeta.WithCallKey(ctx, key)
}

// Repeatable returns a context for calls that do no harm if they run twice, such as one that passes on a player's
// direction. Such a call does not count as an effect of the calling handler. It therefore need not wait for the
// handler's message number or idempotency key to commit, and a handler that does nothing else costs no commit.
// After a failover, the handler may run again, or be reported as rejected, although the call has arrived.
func Repeatable(ctx context.Context) context.Context { return requestmeta.WithRepeatable(ctx) }

// Invoke calls a typed method of a Go or JavaScript object and waits for the result. Prefer
// [MethodRef.Call], which lets the compiler check the types.
//
// It is a yield point, with the ordering and outcomes of [Stub.Do]. The error is an [*Error]
// only if the method has refused the call; see also [RuntimeError].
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
	if resp.Header.Get(requestmeta.HeaderProblem) != "" {
		return out, (*RuntimeError)(decodeError(resp.StatusCode, reply))
	}
	if resp.StatusCode != http.StatusOK {
		return out, decodeError(resp.StatusCode, reply)
	}
	if err := json.Unmarshal(reply, &out); err != nil {
		return out, fmt.Errorf("actor: decode the reply of %s: %w", method, err)
	}
	return out, nil
}

// Error is an application error that a typed method returns to its caller. A calling object
// receives it as an *Error, and a client as the HTTP status with a body like
//
//	{"error":{"code":"quiz_full","message":"The quiz has 8 players already.","id":""}}
//
// Errors of the runtime, such as [ErrOverloaded] or an unknown method, are never of this type.
type Error struct {
	Status  int    // HTTP status from 400 to 599; other values become 500
	Code    string // machine-readable, such as "quiz_full"
	Message string // human-readable
	ID      string // identifies an entry in the node's log; may be empty
}

// Error returns the code and the message.
func (e *Error) Error() string {
	if e.ID != "" {
		return fmt.Sprintf("%s: %s (%s)", e.Code, e.Message, e.ID)
	}
	return e.Code + ": " + e.Message
}

// RuntimeError reports that a call has reached its object, but has got neither a result nor an [Error]
// from the method. It matches [ErrOutcomeUnknown] if the method has failed ("method_failed"), and
// [ErrRejected] if it has not run, as with the codes "unknown_method" and "bad_argument". A retry
// helps only if Status is 503.
type RuntimeError Error

// Error implements error.
func (e *RuntimeError) Error() string { return "actor: " + (*Error)(e).Error() }

// Is reports whether target is the outcome of the call.
func (e *RuntimeError) Is(target error) bool {
	if e.Status == http.StatusInternalServerError {
		return target == ErrOutcomeUnknown
	}
	return target == ErrRejected
}

// errorBody is the JSON format of an Error. Runtime errors use the same format.
type errorBody struct {
	Error struct {
		Code    string `json:"code"`
		Message string `json:"message"`
		ID      string `json:"id"`
	} `json:"error"`
}

func (e *Error) encode() (status int, body []byte) {
	if status = e.Status; status < http.StatusBadRequest || status > 599 {
		status = http.StatusInternalServerError
	}
	var b errorBody
	b.Error.Code = e.Code
	b.Error.Message = e.Message
	b.Error.ID = e.ID
	body, _ = encodeJSON(b) // strings always marshal
	return status, body
}

// decodeError parses an error response. A body in another format gets the code "status_N".
func decodeError(status int, body []byte) *Error {
	var b errorBody
	if json.Unmarshal(body, &b) != nil || b.Error.Code == "" {
		message := "The object responded with " + http.StatusText(status) + "."
		return &Error{Status: status, Code: fmt.Sprintf("status_%d", status), Message: message}
	}
	return &Error{Status: status, Code: b.Error.Code, Message: b.Error.Message, ID: b.Error.ID}
}

const maxReplyBytes = 8 << 20

const maxArgumentBytes = 1 << 20

// encodeJSON is json.Marshal without HTML escaping.
func encodeJSON(value any) ([]byte, error) {
	var data bytes.Buffer
	encoder := json.NewEncoder(&data)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(data.Bytes(), []byte("\n")), nil
}

// methodBody reads the argument of a call. It treats the body as JSON even if it has the default
// content type of curl or fetch. Other content types are rejected, to reserve them for future use.
func methodBody(r *http.Request) ([]byte, error) {
	if text := r.Header.Get("Content-Type"); text != "" {
		switch kind, _, _ := mime.ParseMediaType(text); kind {
		case "application/json", "application/x-www-form-urlencoded", "text/plain":
		default:
			return nil, rejectCall(http.StatusUnsupportedMediaType, "unsupported_type", "The argument of a method must be JSON, not %.100q.", text)
		}
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, maxArgumentBytes+1))
	switch {
	case err != nil:
		return nil, err
	case len(body) > maxArgumentBytes:
		return nil, rejectCall(
			http.StatusRequestEntityTooLarge, "body_too_large", "The argument of a method must not exceed %d bytes.", maxArgumentBytes,
		)
	}
	return body, nil
}

// decodeArgument decodes a JSON argument. An empty body is the zero value.
func decodeArgument(body []byte, in any) error {
	if len(bytes.TrimSpace(body)) == 0 {
		return nil
	}
	err := json.Unmarshal(body, in)
	if err == nil {
		return nil
	}
	reason := strings.TrimPrefix(err.Error(), "json: ")
	if typeErr, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		reason = fmt.Sprintf("%s is a JSON %s, want %s", fieldName(typeErr.Field), typeErr.Value, jsonTypeName(typeErr.Type))
	}
	return rejectCall(http.StatusBadRequest, "bad_argument", "Invalid argument: %s.", reason)
}

func jsonTypeName(t reflect.Type) string {
	switch kind := t.Kind(); {
	case reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()), t == reflect.TypeFor[[]byte]():
		return "string"
	case kind == reflect.Struct, kind == reflect.Map:
		return "object"
	case kind == reflect.Slice, kind == reflect.Array:
		return "array"
	default:
		return kind.String()
	}
}

func fieldName(field string) string {
	if field == "" {
		return "it"
	}
	return fmt.Sprintf("field %q", field)
}
