package actor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"time"
)

// A DurableCall is a call of a typed method that is stored until it has run: by [Stub.Send] for another
// object, or by [Storage.Schedule] for the object itself. Prefer [MethodRef.Send] and
// [MethodRef.Schedule], which let the compiler check the types.
//
// The call is retried, with a delay that doubles from 250 ms to a minute, until its method has succeeded,
// refused it or written. Sending a durable call or a WebSocket message counts as writing. A method that does
// all of its writing after its last yield point therefore takes effect exactly once, whichever nodes
// fail. What it does before that, such as a request to a webhook, happens at least once.
//
// A method refuses a call by returning an [Error] with a status below 500. The call also fails if the method
// returns any error after it has written, if the activation ends between a write and the method's return,
// or if RetryFor has passed. The failure method then gets a [Failure]. If there is none, or it fails
// too, the call is kept as a dead letter until an operator retries or discards it.
type DurableCall struct {
	Method   string
	Argument json.RawMessage // up to MaxCallBytes; nil is null
	// OnFailure names a [FailureMethod] of the object that stores the call. It may be empty.
	OnFailure string
	// RetryFor is how long failed attempts are retried. Only time spent on attempts and on the delays
	// between them counts, so neither downtime nor a clock step makes a call expire. Zero means
	// DefaultRetryFor.
	RetryFor time.Duration
}

// Limits of durable calls and named alarms.
const (
	MaxCallBytes    = 128 << 10 // an argument, as JSON
	MaxCalls        = 100_000   // pending durable calls per sender
	MaxCallsBytes   = 256 << 20 // their total size
	MaxAlarms       = 1_000_000 // named alarms per object
	MaxAlarmsBytes  = 64 << 20  // their total size: about 80 bytes each, plus the names and the argument
	DefaultRetryFor = 24 * time.Hour
)

// Errors of [Stub.Send] and [Storage.Schedule]. Nothing was stored, and earlier writes are intact.
var (
	ErrCall          = errors.New("actor: invalid durable call")
	ErrCallTooLarge  = fmt.Errorf("actor: the argument of a durable call or named alarm exceeds %d bytes", MaxCallBytes)
	ErrTooManyCalls  = fmt.Errorf("%w: the object has %d pending durable calls, or %d MiB of them", ErrOverloaded, MaxCalls, MaxCallsBytes>>20)
	ErrTooManyAlarms = fmt.Errorf("%w: the object has %d named alarms, or %d MiB of them", ErrOverloaded, MaxAlarms, MaxAlarmsBytes>>20)
)

// A NamedAlarm is a result of [Storage.Schedules].
type NamedAlarm struct {
	DurableCall

	Name string
	Time time.Time // as passed to Schedule, rounded up to a millisecond
}

// Failure describes a durable call or named alarm that is no longer retried.
type Failure[In any] struct {
	Method   string `json:"method"`
	Argument In     `json:"argument"`
	// Receiver is the name of the called object, or its ID if the stub had no name. It is empty for an alarm.
	Receiver string `json:"receiver,omitempty"`
	Alarm    string `json:"alarm,omitempty"` // the alarm's name
	// Code and Message are those of the method's [Error], or else describe one of the Failure constants.
	Code    string `json:"code"`
	Message string `json:"message"`
	// Unknown reports that the method may have had an effect. If it is false, the method has neither
	// written nor made a call, and work that it has left running cannot write.
	Unknown bool `json:"unknown"`
}

// Values of [Failure.Code] that come from the runtime.
const (
	FailureExpired     = "expired"       // RetryFor has passed; Message has the last error
	FailureInterrupted = "interrupted"   // the activation ended after the method had written
	FailureMethodError = "method_failed" // the method returned an error after it had written
	FailureBadArgument = "bad_argument"  // the argument does not match the method's type
	FailureForbidden   = "forbidden"     // the receiver's Authorize method has denied the call
)

// A FailureRef is the name of a failure method for calls whose argument has the type In.
type FailureRef[In any] string

// FailureMethod declares a method that learns of the object's failed durable calls and named alarms. It is
// itself run as a durable call, and clients cannot call it.
func FailureMethod[T, In any](name FailureRef[In], method func(object T, ctx context.Context, failure Failure[In]) error) MethodOf[T] {
	m := Method(MethodRef[Failure[In], struct{}](name), func(object T, ctx context.Context, failure Failure[In]) (struct{}, error) {
		return struct{}{}, method(object, ctx, failure)
	})
	m.function = reflect.TypeOf(method)
	return m.Internal()
}

// Send is [Stub.Send] for this method. The method's result is discarded.
//
//	err := credit.OnFailure(refund).Send(ctx, state.Object("Wallet", to), amount)
func (m MethodRef[In, Out]) Send(ctx context.Context, to Stub, in In) error {
	return m.RetryFor(0).Send(ctx, to, in)
}

// Schedule is [Storage.Schedule] for this method. Declare the method with [MethodOf.Internal], unless
// clients may call it too.
func (m MethodRef[In, Out]) Schedule(ctx context.Context, storage Storage, name string, at time.Time, in In) error {
	return m.RetryFor(0).Schedule(ctx, storage, name, at, in)
}

// OnFailure returns the method with [DurableCall.OnFailure] set.
func (m MethodRef[In, Out]) OnFailure(method FailureRef[In]) DurableMethod[In] {
	return m.RetryFor(0).OnFailure(method)
}

// RetryFor returns the method with [DurableCall.RetryFor] set.
func (m MethodRef[In, Out]) RetryFor(d time.Duration) DurableMethod[In] {
	return DurableMethod[In]{DurableCall{Method: string(m), RetryFor: d}}
}

// A DurableMethod is a [MethodRef] with the options of a [DurableCall].
type DurableMethod[In any] struct{ call DurableCall }

// OnFailure returns a copy of m with [DurableCall.OnFailure] set.
func (m DurableMethod[In]) OnFailure(method FailureRef[In]) DurableMethod[In] {
	m.call.OnFailure = string(method)
	return m
}

// RetryFor returns a copy of m with [DurableCall.RetryFor] set.
func (m DurableMethod[In]) RetryFor(d time.Duration) DurableMethod[In] {
	m.call.RetryFor = d
	return m
}

// Send is like [MethodRef.Send].
func (m DurableMethod[In]) Send(ctx context.Context, to Stub, in In) error {
	call, err := m.with(in)
	if err != nil {
		return err
	}
	return to.Send(ctx, call)
}

// Schedule is like [MethodRef.Schedule].
func (m DurableMethod[In]) Schedule(ctx context.Context, storage Storage, name string, at time.Time, in In) error {
	call, err := m.with(in)
	if err != nil {
		return err
	}
	return storage.Schedule(ctx, name, at, call)
}

func (m DurableMethod[In]) with(in In) (call DurableCall, err error) {
	call = m.call
	if call.Argument, err = encodeJSON(in); err != nil {
		err = fmt.Errorf("%w: encode the argument of %s: %w", ErrCall, call.Method, err)
	}
	return call, err
}

// HasMethod lets the runtime check the methods that an object names in its own durable calls.
func (h *methodHandler[T]) HasMethod(name string) bool {
	_, ok := h.methods[name]
	return ok
}

// RunMethod lets the runtime run a durable call.
func (h *methodHandler[T]) RunMethod(ctx context.Context, name string, argument []byte) error {
	method, ok := h.methods[name]
	if !ok {
		return fmt.Errorf("the class has no method %q", name)
	}
	_, err := method.call(h.object, ctx, argument)
	if rejection, ok := errors.AsType[*rejectedCallError](err); ok {
		return &rejection.response
	}
	return err
}
