package problem

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
)

// Response headers that carry a runtime error between nodes.
const (
	HeaderError  = "Holdfast-Error"  // the wire code
	HeaderReason = "Holdfast-Reason" // optional detail
)

// maxReasonBytes limits the length of an ErrAborted reason that is sent to a peer.
const maxReasonBytes = 512

// SetHeader encodes err in the headers of a response to a peer.
func SetHeader(h http.Header, err error) {
	for _, part := range tables() {
		for _, r := range part() {
			if r.wireCode == "" || !r.matches(err) {
				continue
			}
			wireCode := r.wireCode
			if r.details != nil {
				wireCode += r.details(err)
			}
			h.Set(HeaderError, wireCode)
			if r.reason != "" {
				h.Set(HeaderReason, r.reason)
			} else if _, reason, ok := strings.Cut(err.Error(), actor.ErrAborted.Error()+": "); ok {
				h.Set(HeaderReason, url.PathEscape(reason[:min(len(reason), maxReasonBytes)]))
			}
			return
		}
	}
	h.Set(HeaderError, internal)
}

// FromHeader decodes the error in a peer's response, or returns nil. It converts ErrUnknownClass,
// which older nodes send when they lack a class, to ErrClassMissing.
func FromHeader(h http.Header) error {
	wireCode := h.Get(HeaderError)
	if wireCode == "" {
		return nil
	}
	err := FromWireCode(wireCode, h.Get(HeaderReason))
	if errors.Is(err, actor.ErrUnknownClass) {
		return actor.ErrClassMissing
	}
	if reason, _ := url.PathUnescape(h.Get(HeaderReason)); reason != "" && errors.Is(err, actor.ErrAborted) {
		return fmt.Errorf("%w: %s", err, reason)
	}
	return err
}

// FromWireCode decodes an error. It ignores an unrecognized reason, and maps an unrecognized code
// to an unknown outcome.
func FromWireCode(wireCode, reason string) error {
	if wireCode == internal {
		return ErrPeer
	}
	found := actor.ErrOutcomeUnknown
	for _, part := range tables() {
		for _, r := range part() {
			details, begins := strings.CutPrefix(wireCode, r.wireCode)
			switch {
			case r.wireCode == "" || !begins:
			case r.parse != nil:
				return r.parse(details)
			case details == "" && r.reason == reason:
				return r.err
			case details == "" && r.reason == "":
				found = r.err
			}
		}
	}
	return found
}

func faultDetails(err error) string {
	fault, _ := errors.AsType[*actor.FaultError](err)
	return fault.ID
}

func parseFault(id string) error { return &actor.FaultError{ID: id} }

func quarantineDetails(err error) string {
	q, _ := errors.AsType[*host.QuarantineError](err)
	return strconv.FormatInt(q.Wait.Milliseconds(), 10)
}

func parseQuarantine(text string) error {
	wait, _ := strconv.ParseInt(text, 10, 32) // malformed details do not change the kind of error
	return &host.QuarantineError{Wait: time.Duration(wait) * time.Millisecond}
}

func versionDetails(err error) string {
	v, _ := errors.AsType[*host.StorageVersionError](err)
	return fmt.Sprintf("%d %d", v.Stored, v.Known)
}

func parseVersion(text string) error {
	newer := new(host.StorageVersionError)
	_, _ = fmt.Sscanf(text, "%d %d", &newer.Stored, &newer.Known) // malformed details do not change the kind of error
	return newer
}

func timeDetails(err error) string {
	t, _ := errors.AsType[*idempotency.TimeError](err)
	return strconv.FormatInt(t.Now, 10)
}

func parseTime(text string) error {
	now, _ := strconv.ParseInt(text, 10, 64) // malformed details do not change the kind of error
	return &idempotency.TimeError{Now: now}
}
