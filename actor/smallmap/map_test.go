package smallmap

import (
	"bytes"
	"maps"
	"testing"
)

// Each byte is an operation on one of 32 keys, so a map can grow past maxSmall and become empty again.
func FuzzMapMatchesBuiltInMap(f *testing.F) {
	const set, remove, removeOdd = 0, 64, 128
	var grow, shrink []byte
	for key := range byte(2 * maxSmall) {
		grow, shrink = append(grow, set|key), append(shrink, remove|key)
	}
	f.Add(bytes.Join([][]byte{grow, grow, shrink, grow[:3], grow[:2], shrink[1:2]}, nil))
	for size := range 2 * maxSmall {
		f.Add(append(bytes.Clone(grow[:size]), removeOdd))
	}
	f.Add([]byte{set | 1, set | 3, set | 5, removeOdd})
	f.Fuzz(func(t *testing.T, operations []byte) {
		var m Map[byte, int]
		want := map[byte]int{}
		for i, operation := range operations {
			switch key := operation % 32; {
			case operation >= removeOdd:
				visits := 0
				for key := range m.All() {
					if visits++; key%2 == 1 {
						m.Delete(key)
					}
				}
				if visits != len(want) {
					t.Fatalf("operation %d visited %d entries, want %d", i, visits, len(want))
				}
				maps.DeleteFunc(want, func(key byte, _ int) bool { return key%2 == 1 })
			case operation >= remove:
				m.Delete(key)
				delete(want, key)
			default:
				m.Set(key, i+1)
				want[key] = i + 1
			}
			expectEqual(t, &m, want)
		}
	})
}

func expectEqual(t *testing.T, m *Map[byte, int], want map[byte]int) {
	t.Helper()
	if got := maps.Collect(m.All()); !maps.Equal(got, want) || m.Len() != len(want) {
		t.Fatalf("the map has %v and length %d, want %v", got, m.Len(), want)
	}
	for key := range byte(32) {
		if got, ok := m.Lookup(key); got != want[key] || ok != (got > 0) || m.Get(key) != got {
			t.Fatalf("Lookup(%d) = %d, %t, want %d", key, got, ok, want[key])
		}
	}
	for range m.All() {
		break // panics if the iterator continues
	}
	if len(want) == 0 && (m.small != nil || m.large != nil) {
		t.Fatal("an empty map holds memory")
	}
}
