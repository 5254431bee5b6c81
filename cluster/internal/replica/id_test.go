package replica

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

func TestReplicaID(t *testing.T) {
	id := ID{Node: "node-1.eu", Directory: DirectoryID{0, 1, 2, 3, 0xaa, 0xbb, 0xcc, 0xff}, Number: 42}
	const text = "node-1.eu/00010203aabbccff/42"
	if got := id.ServerID(); got != text {
		t.Errorf("serverID = %q, want %q", got, text)
	}
	if got, err := Parse(text); err != nil || got != id {
		t.Errorf("parseReplicaID(%q) = %+v, %v, want %+v", text, got, err, id)
	}
	if id.Address() != text {
		t.Errorf("address = %q, want the ID: the library wants them to differ", id.Address())
	}
	for _, bad := range []string{
		"", "a", "a/00010203aabbccff", "a/00010203aabbccff/1/2", "/00010203aabbccff/1", "a/00010203aabbccf/1",
		"a/00010203AABBCCFF/1", "a/x0010203aabbccff/1", "a/00010203aabbccff/0", "a/00010203aabbccff/01", "a/00010203aabbccff/+1",
		"a/00010203aabbccff/-1", "a/00010203aabbccff/", "a/00010203aabbccff/18446744073709551616", "a b/00010203aabbccff/1",
	} {
		if got, err := Parse(raft.ServerID(bad)); err == nil {
			t.Errorf("parseReplicaID(%q) = %+v, want an error", bad, got)
		}
	}
}

func TestValidateName(t *testing.T) {
	for _, name := range []string{"a", "Node-1", "holdfast-0.holdfast.default", "x_y", strings.Repeat("n", MaxNameBytes), "9"} {
		if err := ValidateName(name); err != nil {
			t.Errorf("validateName(%q) = %v", name, err)
		}
	}
	for _, name := range []string{"", "-a", ".", "..", "a/b", "a b", "ä", "a\n", strings.Repeat("n", MaxNameBytes+1)} {
		if ValidateName(name) == nil {
			t.Errorf("validateName(%q) = nil, want an error", name)
		}
	}
}

func FuzzReplicaID(f *testing.F) {
	f.Add("node-1/00112233aabbccdd/7")
	f.Add("a/00112233aabbccdd/07")
	f.Fuzz(func(t *testing.T, text string) {
		id, err := Parse(raft.ServerID(text))
		if err == nil && string(id.ServerID()) != text {
			t.Fatalf("Parse(%q) = %+v, which reads %q", text, id, id.ServerID())
		}
	})
}
