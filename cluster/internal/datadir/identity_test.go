package datadir

import (
	"testing"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
)

func FuzzIdentity(f *testing.F) {
	f.Add([]byte(`{"version":1,"name":"a","directory_id":"0011223344556677","cluster_id":"x"}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		i, id, err := decodeIdentity(data)
		if err == nil && (id.String() != i.DirectoryID || replica.ValidateName(i.Name) != nil) {
			t.Fatalf("decodeIdentity(%q) = %+v, %v", data, i, id)
		}
	})
}
