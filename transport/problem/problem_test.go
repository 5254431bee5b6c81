package problem

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
)

func TestOf(t *testing.T) {
	met := make(map[string]bool)
	for _, tc := range []struct {
		err    error
		status int
		code   string
	}{
		{actor.ErrOutcomeUnknown, 504, "outcome_unknown"},
		{errors.Join(actor.ErrRejected, actor.ErrOutcomeUnknown), 504, "outcome_unknown"},
		{&actor.FaultError{ID: "f"}, 500, "object_failed"},
		{actor.ErrHandlerTimeout, 500, "handler_timeout"},
		{actor.ErrAborted, 500, "aborted"},
		{actor.ErrMailboxFull, 503, "mailbox_full"},
		{&host.QuarantineError{Wait: time.Minute}, 503, "quarantined"},
		{actor.ErrStuck, 503, "stuck"},
		{ErrBusy, 503, "overloaded"},
		{&host.StorageVersionError{Stored: 2, Known: 1}, 503, "class_outdated"},
		{actor.ErrDamaged, 503, "object_damaged"},
		{ErrClientQuota, 429, "too_many_requests"},
		{ErrRateLimited, 429, "rate_limited"},
		{ErrClientSockets, 429, "too_many_client_sockets"},
		{ErrAuthFailures, 429, "too_many_failures"},
		{actor.ErrOverloaded, 503, "overloaded"},
		{actor.ErrClassMissing, 503, "class_missing"},
		{actor.ErrNotOwner, 503, "not_owner"},
		{actor.ErrClosing, 503, "closing"},
		{ErrClosed, 503, "closing"},
		{actor.ErrRejected, 503, "rejected"},
		{actor.ErrStorageFull, 507, "storage_full"},
		{idempotency.ErrExpired, 409, "idempotency_key_expired"},
		{idempotency.ErrNotRepeatable, 409, "not_repeatable"},
		{&idempotency.TimeError{}, 400, "idempotency_key_time"},
		{actor.ErrResponseNotStored, 409, "already_completed"},
		{actor.ErrPartiallyApplied, 409, "partially_applied"},
		{actor.ErrKeyInProgress, 409, "idempotency_in_progress"},
		{actor.ErrKeyReused, 422, "idempotency_key_reused"},
		{actor.ErrTooManyIdempotencyKeys, 429, "too_many_idempotency_keys"},
		{actor.ErrIdempotencyKey, 400, "bad_idempotency_key"},
		{actor.ErrKeyedBody, 413, "body_too_large"},
		{actor.ErrBodyTimeout, 408, "body_timeout"},
		{ErrBodySlow, 408, "body_timeout"},
		{&http.MaxBytesError{Limit: 1}, 413, "body_too_large"},
		{ErrBodyLarge, 413, "body_too_large"},
		{ErrHeaderFields, 431, "too_many_headers"},
		{actor.ErrBody, 400, "bad_body"},
		{fmt.Errorf("%w: %w", actor.ErrBody, ErrBodySlow), 408, "body_timeout"},
		{actor.ErrUnknownClass, 404, "unknown_class"},
		{actor.ErrInternalOnly, 403, "objects_only"},
		{actor.ErrBadName, 400, "bad_name"},
		{actor.ErrBadID, 400, "bad_id"},
		{ErrBadHost, 400, "bad_url"},
		{ErrBadTarget, 400, "bad_url"},
		{ErrNoRoute, 404, "not_found"},
		{ErrMethod, 405, "method_not_allowed"},
		{ErrTunnel, 405, "method_not_allowed"},
		{ErrHost, 421, "host_not_allowed"},
		{ErrOrigin, 403, "origin_not_allowed"},
		{ErrVersion, 426, "websocket_version"},
		{actor.ErrSession, 400, "bad_session_key"},
		{ErrHandshake, 400, "bad_handshake"},
		{ErrUnauthenticated, 401, "unauthenticated"},
		{&InvalidTokenError{Reason: "it is too long"}, 401, "token_invalid"},
		{ErrTokenExpired, 401, "token_expired"},
		{ErrTokenRevoked, 401, "token_revoked"},
		{ErrClaimsChanged, 401, "claims_changed"},
		{ErrMultipleCredentials, 400, "multiple_credentials"},
		{actor.ErrForbidden, 403, "forbidden"},
		{ErrAuthUnavailable, 503, "auth_unavailable"},
		{ErrNoGuests, 404, "guests_disabled"},
		{ErrSignIn, 400, "bad_secret"},
		{errors.New("anything else"), 500, "internal"},
	} {
		err := fmt.Errorf("actor: dispatch: %w", tc.err)
		if got := Of(err); got.Status != tc.status || got.Code != tc.code || got.Message == "" {
			t.Errorf("Of(%v) = %d %s %q, want %d %s", err, got.Status, got.Code, got.Message, tc.status, tc.code)
		}
		met[tc.code] = true
	}
	for _, code := range Codes() {
		if !met[code] {
			t.Errorf("Codes() has %q, which stands for no error above", code)
		}
		delete(met, code)
	}
	for code := range met {
		t.Errorf("Codes() lacks %q", code)
	}
}
