package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

func (m *testCluster) checkFeatureLevel(want int) error {
	for _, n := range m.up() {
		if got := n.FeatureLevel(); got != want {
			return fmt.Errorf("%s writes level %d, want %d", n.name, got, want)
		}
	}
	return nil
}

// In a rolling upgrade the level rises only after the last node. Older nodes are then rejected.
func TestFeatureLevelRisesWithTheLastNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.level = table.FirstFeatureLevel
		m.formThree()
		restart := func(name string, level int) error {
			m.nodes[name].halt()
			m.level = level
			return m.startAsync(name, m.join()).wait()
		}
		for _, name := range []string{"a", "b"} {
			if err := restart(name, NewestFeatureLevel); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		if err := m.checkFeatureLevel(table.FirstFeatureLevel); err != nil {
			t.Errorf("with an old node among them: %v", err)
		}
		m.nodes["c"].halt()
		time.Sleep(time.Minute)
		if err := m.checkFeatureLevel(table.FirstFeatureLevel); err != nil {
			t.Errorf("with an old node away: %v", err)
		}
		m.run("c", m.join())
		m.eventually("level raised", time.Minute, func() error { return m.checkFeatureLevel(NewestFeatureLevel) })

		tooOld := func(what string, err error) {
			t.Helper()
			if !errors.Is(err, table.ErrTooOld) || !strings.Contains(err.Error(), fmt.Sprint("writes level ", NewestFeatureLevel)) {
				t.Errorf("%s: %v, want ErrTooOld with the level", what, err)
			}
		}
		tooOld("an old version of a known node", restart("b", table.FirstFeatureLevel))
		tooOld("an old version of a new node", m.startAsync("d", m.join()).wait())
		if err := restart("b", 0); err != nil {
			t.Errorf("the new version again: %v", err)
		}
		if err := m.checkFeatureLevel(NewestFeatureLevel); err != nil {
			t.Errorf("after a restart: %v", err)
		}
	})
}
