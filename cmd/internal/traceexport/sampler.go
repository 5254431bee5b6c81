package traceexport

import (
	"encoding/binary"
	"math/rand/v2"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
)

// sampler samples a fraction of all traces. It implements tracing.RootSampler.
type sampler struct {
	sdk   sdktrace.Sampler
	bound uint64 // the SDK samples a new trace if the upper 63 bits of the second half of its ID are below this
}

// newSampler returns a sampler for a ratio from 0 to 1. If parentBased is set, the ratio applies only
// to new traces.
func newSampler(ratio float64, parentBased bool) sampler {
	s := sampler{sdk: sdktrace.TraceIDRatioBased(ratio), bound: uint64(ratio * (1 << 63))}
	if parentBased {
		s.sdk = sdktrace.ParentBased(s.sdk)
	}
	return s
}

// SampleRoot draws a random trace ID, and predicts the SDK's decision about it. The SDK still decides
// for itself, as do the other services that receive the ID.
func (s sampler) SampleRoot() (id trace.TraceID, sampled bool) {
	decisive := rand.Uint64()
	if decisive>>1 >= s.bound {
		return id, false
	}
	binary.BigEndian.PutUint64(id[8:], decisive)
	binary.BigEndian.PutUint64(id[:8], max(rand.Uint64(), 1)) // an ID of zero is invalid
	return id, true
}
