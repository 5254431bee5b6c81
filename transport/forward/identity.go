package forward

import (
	"fmt"
	"maps"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// headerIdentity carries the caller's encoded identity on the request link, whose header values may
// hold any bytes. Everywhere else the identity is in the request's context.
const headerIdentity = "Holdfast-Identity"

// withIdentity returns the headers to send for a caller. It does not modify h, and never passes on
// an identity that h contains.
func withIdentity(h http.Header, id actor.Identity) (http.Header, error) {
	if id == (actor.Identity{}) && h[headerIdentity] == nil {
		return h, nil
	}
	if err := id.Validate(); err != nil {
		return nil, err
	}
	sent := make(http.Header, len(h)+1)
	maps.Copy(sent, h)
	sent[headerIdentity] = []string{string(record.AppendIdentity(nil, id))}
	return sent, nil
}

// takeIdentity moves the identity of a forwarded request from its headers to its context.
func takeIdentity(r *http.Request) (*http.Request, error) {
	values := r.Header[headerIdentity]
	if len(values) == 0 {
		return r, nil
	}
	delete(r.Header, headerIdentity)
	id, err := record.DecodeIdentity([]byte(values[0]))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", actor.ErrIdentity, err)
	}
	return r.WithContext(actor.WithIdentity(r.Context(), id)), nil
}
