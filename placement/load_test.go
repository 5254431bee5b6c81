package placement

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func anyShard(ShardID) bool { return true }

func numberedMembers(n int) (members []Member) {
	for i := range n {
		members = append(members, Member{ID: NodeID(fmt.Sprint("n", i))})
	}
	return members
}

// skewedLoad puts about 80% of the load on the shards of one node.
func skewedLoad(random *rand.Rand, wanted [][]NodeID, busy NodeID) []float64 {
	load, sums := make([]float64, len(wanted)), make(map[bool]float64)
	for shard, set := range wanted {
		load[shard] = 0.5 + random.Float64()
		sums[set[0] == busy] += load[shard]
	}
	for shard, set := range wanted {
		load[shard] *= map[bool]float64{true: 0.8, false: 0.2}[set[0] == busy] / sums[set[0] == busy]
	}
	return load
}

func peakRatio(wanted [][]NodeID, load []float64) float64 {
	nodes, mean := NodeLoads(wanted, load)
	return slices.Max(slices.Collect(maps.Values(nodes))) / mean
}

// relieveAll relieves busy nodes until nothing changes, and checks each change.
func relieveAll(t *testing.T, wanted [][]NodeID, load []float64) (result [][]NodeID, changes int) {
	t.Helper()
	for again := true; again; {
		again = false
		nodes, mean := NodeLoads(wanted, load)
		for _, node := range slices.Sorted(maps.Keys(nodes)) {
			if nodes[node] <= BusyRatio*mean {
				continue
			}
			next := Relieve(node, wanted, load, anyShard)
			if next == nil {
				continue
			}
			if !sameReplicas(next, wanted) || peakRatio(next, load) > peakRatio(wanted, load)+1e-9 || changes > 50 {
				t.Fatalf("change %d: Relieve(%s, %v, %v) = %v", changes, node, wanted, load, next)
			}
			wanted, again = next, true
			changes++
			break
		}
	}
	return wanted, changes
}

// bestPeakRatio tries all owners for each shard, except where the peak cannot be below bound.
func bestPeakRatio(wanted [][]NodeID, load []float64, bound float64) float64 {
	_, mean := NodeLoads(wanted, load)
	order := make([]int, len(load))
	for shard := range order {
		order[shard] = shard
	}
	slices.SortFunc(order, func(a, b int) int { return int(math.Copysign(1, load[b]-load[a])) })
	nodes := make(map[NodeID]float64)
	var assign func(rest []int, peak float64)
	assign = func(rest []int, peak float64) {
		if peak >= bound {
			return
		}
		if len(rest) == 0 {
			bound = peak
			return
		}
		for _, node := range wanted[rest[0]] {
			before := nodes[node]
			nodes[node] += load[rest[0]]
			assign(rest[1:], max(peak, nodes[node]/mean))
			nodes[node] = before
		}
	}
	assign(order, 0)
	return bound
}

// The busiest node ends within 1.3 times the mean, unless an exhaustive search cannot achieve that either.
func TestRelieveSkewedLoad(t *testing.T) {
	for _, size := range []struct{ nodes, shards int }{{3, 8}, {3, 16}, {3, 256}, {4, 16}, {5, 16}, {6, 16}, {6, 32}, {6, 64}} {
		members := numberedMembers(size.nodes)
		wanted := Wanted(size.shards, members, nil)
		for seed := range 20 {
			load := skewedLoad(rand.New(rand.NewPCG(uint64(seed), 0)), wanted, members[seed%size.nodes].ID)
			result, _ := relieveAll(t, wanted, load)
			if again := Wanted(size.shards, members, result); !slices.EqualFunc(again, result, slices.Equal) {
				t.Fatalf("Wanted(%v) = %v, want it unchanged", result, again)
			}
			got := peakRatio(result, load)
			if got <= 1.3 {
				continue
			}
			if bound := min(1.3, got-minGain); size.shards > 32 || bestPeakRatio(wanted, load, bound) < bound {
				t.Errorf("%+v, seed %d: the busiest node has %.2f times the mean", size, seed, got)
			}
		}
	}
}

func TestRelieve(t *testing.T) {
	abc, bac, cab := []NodeID{"a", "b", "c"}, []NodeID{"b", "a", "c"}, []NodeID{"c", "a", "b"}
	for name, c := range map[string]struct {
		wanted [][]NodeID
		load   []float64
		fixed  []ShardID
		want   string // the owners, or "" for no change
	}{
		"idle shards stay":             {[][]NodeID{abc, abc, abc, abc, bac}, []float64{10, 10, 10, 0, 0}, nil, "bcaab"},
		"one hot shard stays":          {[][]NodeID{abc, abc, bac, cab}, []float64{80, 1, 10, 9}, nil, ""},
		"its neighbors leave":          {[][]NodeID{abc, abc, bac, cab}, []float64{70, 10, 9, 11}, nil, "abbc"},
		"a fixed shard stays":          {[][]NodeID{abc, abc, bac, cab}, []float64{10, 9, 0, 9}, []ShardID{1}, "babc"},
		"no load":                      {[][]NodeID{abc, bac}, []float64{0, 0}, nil, ""},
		"a receiver passes a shard on": {[][]NodeID{{"a", "b"}, {"a", "b"}, {"b", "c"}}, []float64{10, 10, 10}, nil, "bac"},
	} {
		got := ""
		for _, set := range Relieve("a", c.wanted, c.load, func(s ShardID) bool { return !slices.Contains(c.fixed, s) }) {
			got += string(set[0])
		}
		if got != c.want {
			t.Errorf("%s: owners = %q, want %q", name, got, c.want)
		}
	}
}
