package record

import (
	"bytes"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
)

func FuzzIdentity(f *testing.F) {
	long := strings.Repeat("x", actor.MaxSubjectBytes)
	f.Add(AppendIdentity(nil, actor.Identity{Issuer: long, Subject: long, Claims: actor.Claims(strings.Repeat(" ", actor.MaxClaimsBytes))}))
	f.Add([]byte("\x01\x03iss\x05alice\x02{}"))
	f.Fuzz(func(t *testing.T, data []byte) {
		id, err := DecodeIdentity(data)
		if err == nil && (!bytes.Equal(AppendIdentity(nil, id), data) || len(data) > MaxIdentityBytes) {
			t.Errorf("DecodeIdentity(%x) = %+v, which has another encoding or is too large", data, id)
		}
	})
}
