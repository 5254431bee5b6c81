package adminapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/auth"
)

// RevocationsEntry names the cluster metadata that holds the revocation list.
const RevocationsEntry = "holdfast/revocations"

// revocationTimeout limits a change of the revocation list, including retries after conflicts.
const revocationTimeout = 15 * time.Second

// Revocations returns this node's copy of the revocation list.
func (a *API) Revocations() (auth.Revocations, error) {
	entries, _ := a.Cluster.Metadata()
	return auth.DecodeRevocations(entries[RevocationsEntry].Body)
}

// Revoke durably revokes the credentials that a subject has been issued so far. user confirms that the
// subject is a user; see auth.Service.CheckSubject.
func (a *API) Revoke(ctx context.Context, subject string, user bool) (auth.Revocation, error) {
	if a.Auth == nil {
		return auth.Revocation{}, &admin.Error{
			Status: http.StatusConflict, Code: "auth_disabled",
			Message: "This node does not authenticate clients, so there is nothing to revoke. Start it with --auth.",
		}
	}
	if err := a.Auth.CheckSubject(subject, user); err != nil && subject != "" {
		return auth.Revocation{}, &admin.Error{
			Status: http.StatusBadRequest, Code: "bad_subject", Message: fmt.Sprintf("Nothing was revoked, because %v.", err),
		}
	}
	now := a.Clock.Read() // in doubt, revoke more and drop less
	entry := a.Auth.NewRevocation(subject, now.Latest)
	return entry, a.changeRevocations(ctx, subject, func(list auth.Revocations) auth.Revocations {
		return list.WithoutExpired(now.Earliest).With(entry)
	})
}

// UndoRevocation removes a subject from the revocation list. It succeeds if the subject is not listed.
func (a *API) UndoRevocation(ctx context.Context, subject string) error {
	return a.changeRevocations(ctx, subject, func(list auth.Revocations) auth.Revocations { return list.Without(subject) })
}

func (a *API) changeRevocations(ctx context.Context, subject string, change func(auth.Revocations) auth.Revocations) error {
	if subject == "" || (actor.Identity{Subject: subject}).Validate() != nil {
		return &admin.Error{
			Status: http.StatusBadRequest, Code: "bad_subject",
			Message: fmt.Sprintf("The subject must be 1 to %d bytes of UTF-8.", actor.MaxSubjectBytes),
		}
	}
	ctx, cancel := context.WithTimeout(ctx, revocationTimeout)
	defer cancel()
	for {
		entries, changed := a.Cluster.Metadata()
		list, err := auth.DecodeRevocations(entries[RevocationsEntry].Body)
		if err != nil {
			return err
		}
		body, err := change(list).Encode()
		if err != nil {
			return err
		}
		err = a.Cluster.WriteMetadata(ctx, RevocationsEntry, entries[RevocationsEntry].Revision, body)
		if !errors.Is(err, cluster.ErrMetadataConflict) {
			return revocationError(err)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return revocationError(err)
		}
	}
}

func revocationError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, cluster.ErrMetadataRejected):
		return &admin.Error{
			Status: http.StatusConflict, Code: "revocation_rejected", Err: err,
			Message: fmt.Sprintf("The revocation list was not changed: %v. If it is full, undo revocations that are no longer needed.", err),
		}
	}
	return &admin.Error{
		Status: http.StatusGatewayTimeout, Code: "outcome_unknown", Err: err,
		Message: "The revocation list may or may not have been changed. Check the cluster's status, and repeat the command.",
	}
}
