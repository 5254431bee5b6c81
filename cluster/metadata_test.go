package cluster

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// checkMetadata checks the value of an entry on all nodes.
func (m *testCluster) checkMetadata(name, want string) error {
	for _, n := range m.up() {
		entries, _ := n.Metadata()
		if got := string(entries[name].Body); got != want {
			return fmt.Errorf("%s has %q for %s, want %q", n.name, got, name, want)
		}
	}
	return nil
}

func TestMetadataReplication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		_, changed := m.nodes["c"].Metadata()
		for i, n := range m.up() { // leader and followers
			if err := n.WriteMetadata(t.Context(), fmt.Sprint("d", i), 0, []byte("one")); err != nil {
				t.Fatalf("write at %s: %v", n.name, err)
			}
		}
		<-changed
		m.eventually("all know it", time.Minute, func() error { return m.checkMetadata("d0", "one") })
		a := m.nodes["a"]
		if err := a.WriteMetadata(t.Context(), "d0", 0, []byte("two")); !errors.Is(err, ErrMetadataConflict) {
			t.Errorf("write with a stale revision: %v, want ErrMetadataConflict", err)
		}
		entries, _ := a.Metadata()
		if err := a.WriteMetadata(t.Context(), "d0", entries["d0"].Revision, []byte("two")); err != nil {
			t.Error(err)
		}
		m.eventually("all know the change", time.Minute, func() error { return m.checkMetadata("d0", "two") })

		// A node that restarts without a quorum uses its saved metadata.
		for _, name := range []string{"a", "b", "c"} {
			m.nodes[name].halt()
		}
		m.run("b", m.join())
		if err := m.checkMetadata("d0", "two"); err != nil {
			t.Errorf("after a start alone: %v", err)
		}
	})
}
