package placement

import (
	"fmt"
	"testing"
)

// The ring library panics if the shards do not fit its load bound. The test checks the bound
// arithmetically for all cluster sizes. Above 32 shards, it builds a real ring for only some sizes.
func TestRingOwners(t *testing.T) {
	for shards := MinShards; shards <= MaxShards; shards *= 2 {
		for n := 1; n <= shards; n++ {
			bound := ceilDiv(5*(shards/n), 4)
			if n*bound < shards {
				t.Errorf("ring of %d shards, %d nodes: capacity %d", shards, n, n*bound)
			}
			if shards > 32 && n > 8 && n != shards/3 && n != shards {
				continue
			}
			count := make([]int, n)
			for _, owner := range ringOwners(shards, sorted(nodes(n))) {
				count[owner]++
			}
			for node, c := range count {
				if c > bound {
					t.Errorf("ring of %d shards, %d nodes: node %d owns %d, want at most %d", shards, n, node, c, bound)
				}
			}
		}
	}
}

// A name that is a prefix of another must not share virtual nodes with it.
func TestRingPointsAreUnique(t *testing.T) {
	points := make(map[uint64]string)
	for _, m := range nodes(300) {
		for i := range ringPoints {
			name := ringMember{name: string(m.ID) + ringNameSuffix}.String()
			key := ringHasher{}.Sum64([]byte(fmt.Sprintf("%s%d", name, i)))
			if other := points[key]; other != "" {
				t.Fatalf("point %d of %s is a point of %s, want all apart", i, name, other)
			}
			points[key] = name
		}
	}
}
