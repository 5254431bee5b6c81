package datadir

import (
	"errors"
	"fmt"
	"testing"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/internal/draft"
)

func FuzzIdentity(f *testing.F) {
	f.Add(fmt.Appendf(nil, `{"version":1,"draft":%d,"name":"a","directory_id":"0011223344556677","cluster_id":"x"}`, draft.Number))
	f.Fuzz(func(t *testing.T, data []byte) {
		i, id, err := decodeIdentity(data)
		if err == nil && (id.String() != i.DirectoryID || replica.ValidateName(i.Name) != nil) {
			t.Fatalf("decodeIdentity(%q) = %+v, %v", data, i, id)
		}
	})
}

func TestIdentityOfOtherDraftIsRefused(t *testing.T) {
	for _, field := range []string{"", fmt.Sprintf(`"draft":%d,`, draft.Number+1)} {
		data := `{"version":1,` + field + `"name":"a","directory_id":"0011223344556677"}`
		if _, _, err := decodeIdentity([]byte(data)); !errors.Is(err, draft.ErrOther) {
			t.Errorf("decodeIdentity(%s) = %v, want ErrOther", data, err)
		}
	}
}
