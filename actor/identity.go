package actor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// Identity is an authenticated client. The zero value is an anonymous client. A node derives the
// identity from a verified credential, so a client cannot choose it.
type Identity struct {
	// Issuer is the authority that vouches for Subject, such as the URL of an identity provider.
	Issuer string
	// Subject identifies the user. For an API key it is "key:" followed by the key's name.
	Subject string
	// Claims holds the claims that the node is configured to pass on; see --auth-claims.
	Claims Claims
}

// Limits on the fields of an [Identity], in bytes.
const (
	MaxSubjectBytes = 255 // also applies to the issuer
	MaxClaimsBytes  = 2048
)

// Anonymous reports whether the client is not authenticated.
func (id Identity) Anonymous() bool { return id.Subject == "" }

// Key returns a string that is equal for two identities if and only if they have the same issuer
// and subject. It is empty for an anonymous client.
func (id Identity) Key() string {
	if id.Anonymous() {
		return ""
	}
	return strconv.Itoa(len(id.Issuer)) + ":" + id.Issuer + id.Subject
}

// Validate returns an error that wraps ErrIdentity unless id is zero, or has a subject and stays
// within the limits.
func (id Identity) Validate() error {
	switch {
	case id == Identity{}:
		return nil
	case id.Subject == "" || len(id.Subject) > MaxSubjectBytes || !utf8.ValidString(id.Subject):
		return fmt.Errorf("%w: the subject must be 1 to %d bytes of UTF-8", ErrIdentity, MaxSubjectBytes)
	case len(id.Issuer) > MaxSubjectBytes || !utf8.ValidString(id.Issuer):
		return fmt.Errorf("%w: the issuer must be at most %d bytes of UTF-8", ErrIdentity, MaxSubjectBytes)
	case len(id.Claims) > MaxClaimsBytes || id.Claims != "" && (id.Claims[0] != '{' || !json.Valid([]byte(id.Claims))):
		return fmt.Errorf("%w: the claims must be a JSON object of at most %d bytes", ErrIdentity, MaxClaimsBytes)
	}
	return nil
}

// Claims is the text of a JSON object, or empty.
type Claims string

// Decode stores the claims in v, as [json.Unmarshal] does. Empty claims leave v unchanged.
func (c Claims) Decode(v any) error {
	if c == "" {
		return nil
	}
	return json.Unmarshal([]byte(c), v)
}

// Get returns the named claim, or "" if it is missing or not a string.
func (c Claims) Get(name string) string {
	var all map[string]any
	_ = c.Decode(&all) // invalid claims have no members
	text, _ := all[name].(string)
	return text
}

// IdentityOf returns the client on whose behalf a handler runs. That is the sender of a request or
// the owner of the socket that caused a message or close event. A call to another object carries
// the identity of its context. Constructors and alarms are anonymous.
func IdentityOf(ctx context.Context) Identity {
	id, _ := ctx.Value(requestmeta.IdentityKey{}).(Identity)
	return id
}

// WithIdentity returns a context whose calls to objects are made on behalf of id. Pass the zero
// Identity to make an anonymous call. HTTP middleware can also use it to authenticate a request.
func WithIdentity(ctx context.Context, id Identity) context.Context {
	return context.WithValue(ctx, requestmeta.IdentityKey{}, id)
}

// Authorizer is implemented by objects whose access control depends on their state, such as a room
// with a member list. Authorize runs before the handler of every request, before a stored response
// is replayed or a session is resumed, and before every socket message.
//
// It returns nil to allow the access. If it returns [ErrForbidden], a request fails with status 403
// and a socket is closed with code 3003. Any other error is logged and also denies the access.
//
// Authorize runs in a transaction that is always rolled back. It can therefore read storage, but
// its writes are discarded, and yield points and calls return ErrInTransaction.
type Authorizer interface {
	Authorize(ctx context.Context, access Access) error
}

// Access describes an event that awaits authorization.
type Access struct {
	Identity Identity
	Kind     AccessKind
	// Method and Path are those of the request, and empty for a message. Path is decoded. The typed
	// method "join" has the method POST and the path "/join".
	Method, Path string
	// FromObject reports that another object made the request, on behalf of Identity.
	FromObject bool
}

// AccessKind is the kind of event in an [Access].
type AccessKind uint8

// The kinds of access.
const (
	AccessRequest AccessKind = iota + 1 // an HTTP request or a typed method
	AccessSocket                        // a WebSocket handshake
	AccessMessage                       // a message on an open socket
)

// Errors that concern a caller's identity. The request has had no effect.
var (
	// ErrForbidden means that the caller may not make the request.
	ErrForbidden = errors.New("actor: the caller is not allowed to do this")
	// ErrIdentity rejects an identity that fails [Identity.Validate].
	ErrIdentity = errors.New("actor: invalid identity")
)
