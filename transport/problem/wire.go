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
	HeaderError   = "Holdfast-Error"         // the code
	headerDetails = "Holdfast-Error-Details" // the fields of the error, if it has any
)

// maxReasonBytes limits the length of an ErrAborted reason that is sent to a peer.
const maxReasonBytes = 512

// SetHeader encodes err in the headers of a response to a peer.
func SetHeader(h http.Header, err error) {
	for _, part := range tables() {
		for _, r := range part() {
			if !r.forwarded || !r.matches(err) {
				continue
			}
			h.Set(HeaderError, r.code)
			if r.details != nil {
				h.Set(headerDetails, r.details(err))
			}
			return
		}
	}
	h.Set(HeaderError, internal)
}

// FromHeader decodes the error in a peer's response, or returns nil. An unrecognized code is an
// unknown outcome.
func FromHeader(h http.Header) error {
	code := h.Get(HeaderError)
	switch code {
	case "":
		return nil
	case internal:
		return ErrPeer
	}
	for _, part := range tables() {
		for _, r := range part() {
			switch {
			case !r.forwarded || r.code != code:
			case r.parse != nil:
				return r.parse(h.Get(headerDetails))
			default:
				return r.err
			}
		}
	}
	return actor.ErrOutcomeUnknown
}

func abortDetails(err error) string {
	_, reason, _ := strings.Cut(err.Error(), actor.ErrAborted.Error()+": ")
	return url.PathEscape(reason[:min(len(reason), maxReasonBytes)])
}

func parseAbort(text string) error {
	if reason, _ := url.PathUnescape(text); reason != "" {
		return fmt.Errorf("%w: %s", actor.ErrAborted, reason)
	}
	return actor.ErrAborted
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
