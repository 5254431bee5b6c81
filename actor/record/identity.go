package record

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/field"
)

const identityVersion = 1

// MaxIdentityBytes is an upper bound on the encoded size of a valid identity.
const MaxIdentityBytes = 1 + 2*actor.MaxSubjectBytes + actor.MaxClaimsBytes + 3*2

// AppendIdentity encodes a valid identity for storage or for another node.
func AppendIdentity(dst []byte, id actor.Identity) []byte {
	dst = append(dst, identityVersion)
	return field.AppendText(field.AppendText(field.AppendText(dst, id.Issuer), id.Subject), string(id.Claims))
}

// DecodeIdentity is the inverse of AppendIdentity. It returns ErrCorrupt for invalid data.
func DecodeIdentity(data []byte) (actor.Identity, error) {
	r := field.NewReader(data)
	id := readIdentity(&r)
	if !r.Done() {
		return actor.Identity{}, fmt.Errorf("%w: identity", ErrCorrupt)
	}
	return id, nil
}

func readIdentity(r *field.Reader) actor.Identity {
	if r.Byte() != identityVersion {
		r.Fail()
	}
	return actor.Identity{
		Issuer: r.Text(actor.MaxSubjectBytes), Subject: r.Text(actor.MaxSubjectBytes), Claims: actor.Claims(r.Text(actor.MaxClaimsBytes)),
	}
}
