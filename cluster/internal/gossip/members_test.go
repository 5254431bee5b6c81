package gossip

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/holdfast-dev/holdfast/cluster/internal/memnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

const (
	oneCluster     = "0123456789abcdef0123456789abcdef"
	anotherCluster = "fedcba9876543210fedcba9876543210"
)

type testMember struct {
	*MemberTracker
	end   *memnet.GossipTransport
	hints *OwnerHintCache
}

func startMember(t *testing.T, n *memnet.GossipNetwork, name string, start uint64, cluster string, key []byte) *testMember {
	t.Helper()
	g := &testMember{end: n.Open()}
	g.hints = NewHints(func() int { return 3 }, func(placement.ShardID) {})
	var err error
	g.MemberTracker, err = New(Config{
		Node: placement.NodeID(name), Start: start, Keys: ring(t, key), Transport: g.end, Hints: g.hints,
		Meta:    Meta{Cluster: cluster, Directory: replica.DirectoryID{byte(start)}, Zone: "z", PeerAddr: name + ":7000"},
		Changed: func() {}, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// ring returns a keyring that holds key, or nil if no key is given.
func ring(t *testing.T, key []byte) *Keys {
	t.Helper()
	if len(key) == 0 {
		return nil
	}
	keys, err := NewKeys([][]byte{key})
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func (g *testMember) sees(name string) (start uint64, alive bool) {
	for _, m := range g.All() {
		if string(m.Node) == name {
			return m.Start, m.Alive
		}
	}
	return 0, false
}

func stopAll(t *testing.T, all ...*testMember) {
	t.Helper()
	for _, g := range all {
		if err := g.Close(); err != nil {
			t.Error(err)
		}
	}
	time.Sleep(time.Minute) // let memberlist's timers expire; they outlive its Shutdown
}

func TestJoinFailureAndRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.NewGossip()
		key := bytes.Repeat([]byte{1}, 32)
		a, b, c := startMember(t, n, "a", 1, oneCluster, key), startMember(t, n, "b", 1, oneCluster, key), startMember(t, n, "c", 1, oneCluster, key)
		for _, g := range []*testMember{b, c} {
			if _, err := g.join(t.Context(), []string{a.end.Address.String()}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Second)
		for _, g := range []*testMember{a, b, c} {
			for _, name := range []string{"a", "b", "c"} {
				if start, alive := g.sees(name); start != 1 || !alive {
					t.Errorf("%s sees %s with start %d alive %v, want 1, true", g.cfg.Node, name, start, alive)
				}
			}
		}
		if address, ok := a.Address("b"); !ok || address != "b:7000" {
			t.Errorf("address of b = %q, %v, want b:7000", address, ok)
		}

		if err := b.Close(); err != nil { // without Leave
			t.Fatal(err)
		}
		time.Sleep(30 * time.Second)
		if _, alive := a.sees("b"); alive {
			t.Error("a dead node is still taken for alive")
		}

		again := startMember(t, n, "b", 2, oneCluster, key) // at another address
		if _, err := again.join(t.Context(), []string{c.end.Address.String()}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if start, alive := a.sees("b"); start != 2 || !alive {
			t.Errorf("after its restart b is seen with start %d alive %v, want 2, true", start, alive)
		}
		stopAll(t, a, c, again)
	})
}

func TestMembersOfTwoClustersDoNotMix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.NewGossip()
		a, x, newcomer := startMember(t, n, "a", 1, oneCluster, nil), startMember(t, n, "x", 1, anotherCluster, nil), startMember(t, n, "n", 1, "", nil)
		if _, err := x.join(t.Context(), []string{a.end.Address.String()}); err == nil {
			t.Error("join of another cluster = nil, want an error")
		}
		if _, err := newcomer.join(t.Context(), []string{a.end.Address.String()}); err != nil {
			t.Errorf("join of a node without a cluster = %v, want nil", err)
		}
		time.Sleep(5 * time.Second)
		if _, alive := a.sees("x"); alive {
			t.Error("a sees a member of another cluster")
		}
		newcomer.SetCluster(oneCluster, replica.Epoch{})
		time.Sleep(5 * time.Second)
		for _, m := range a.All() {
			if m.Node == "n" && m.Cluster != oneCluster {
				t.Errorf("the newcomer's cluster is %q, want %q", m.Cluster, oneCluster)
			}
		}
		stopAll(t, a, x, newcomer)
	})
}

func TestWrongKeyIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.NewGossip()
		a, b := startMember(t, n, "a", 1, oneCluster, bytes.Repeat([]byte{1}, 32)), startMember(t, n, "b", 1, oneCluster, bytes.Repeat([]byte{2}, 32))
		if _, err := b.join(t.Context(), []string{a.end.Address.String()}); err == nil {
			t.Error("join under another key = nil, want an error")
		}
		stopAll(t, a, b)
	})
}

func TestNewestHintWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.NewGossip()
		a, b := startMember(t, n, "a", 1, oneCluster, nil), startMember(t, n, "b", 1, oneCluster, nil)
		if _, err := b.join(t.Context(), []string{a.end.Address.String()}); err != nil {
			t.Fatal(err)
		}
		a.hints.Announce(OwnerHint{Shard: 7, Node: "a", Ownership: 12})
		b.hints.Learn(OwnerHint{Shard: 7, Node: "b", Ownership: 11})
		time.Sleep(5 * time.Second)
		if hint, ok := b.hints.Owner(7); !ok || hint.Node != "a" || hint.Ownership != 12 {
			t.Errorf("owner(7) = %v, %v, want a under 12", hint, ok)
		}
		if a.hints.Learn(OwnerHint{Shard: 7, Node: "b", Ownership: 12}) {
			t.Error("a hint that is not newer was taken")
		}
		stopAll(t, a, b)
	})
}

// fakeResolver serves DNS records from maps.
type fakeResolver struct {
	mu    sync.Mutex // guards hosts
	hosts map[string][]string
	srv   map[string][]*net.SRV
}

func (r *fakeResolver) LookupHost(_ context.Context, host string) ([]string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if found := r.hosts[host]; found != nil {
		return slices.Clone(found), nil
	}
	return nil, errors.New("no such host")
}

func (r *fakeResolver) LookupSRV(_ context.Context, _, _, name string) (string, []*net.SRV, error) {
	if found := r.srv[name]; found != nil {
		return name, found, nil
	}
	return "", nil, errors.New("no such host")
}

func TestResolveSeeds(t *testing.T) {
	r := &fakeResolver{
		hosts: map[string][]string{"pods": {"10.0.0.1", "fd00::1"}, "one": {"10.0.0.9"}},
		srv:   map[string][]*net.SRV{"_gossip._tcp.x": {{Target: "one.", Port: 99}, {Target: "pods.", Port: 98}}},
	}
	s := &SeedDiscovery{Port: 7946, Resolver: r}
	for target, want := range map[string][]string{
		"pods":           {"10.0.0.1:7946", "[fd00::1]:7946"},
		"pods:1":         {"10.0.0.1:1", "[fd00::1]:1"},
		"10.1.2.3":       {"10.1.2.3:7946"},
		"10.1.2.3:5":     {"10.1.2.3:5"},
		"[fd00::2]:5":    {"[fd00::2]:5"},
		"fd00::2":        {"[fd00::2]:7946"},
		"_gossip._tcp.x": {"10.0.0.9:99", "10.0.0.1:98", "[fd00::1]:98"},
	} {
		if got, err := s.resolve(t.Context(), target); err != nil || !slices.Equal(got, want) {
			t.Errorf("resolve(%s) = %v, %v, want %v", target, got, err, want)
		}
	}
	if got, err := s.resolve(t.Context(), "nobody"); err == nil {
		t.Errorf("resolve(nobody) = %v, want an error", got)
	}
}

func TestJoinRetriesUntilDNSResolves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.NewGossip()
		a, b := startMember(t, n, "a", 1, oneCluster, nil), startMember(t, n, "b", 1, "", nil)
		r := &fakeResolver{hosts: make(map[string][]string)}
		s := &SeedDiscovery{Targets: []string{"peers"}, Port: 7946, Resolver: r, Log: slog.New(slog.DiscardHandler)}
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() { s.Run(ctx, b.MemberTracker) })
		time.Sleep(time.Hour)
		r.mu.Lock()
		r.hosts["peers"] = []string{a.end.Address.IP.String(), b.end.Address.IP.String()}
		r.mu.Unlock()
		time.Sleep(time.Minute)
		if _, alive := b.sees("a"); !alive {
			t.Error("a minute after DNS answered, b does not see a")
		}
		cancel()
		wg.Wait()
		stopAll(t, a, b)
	})
}

// A stopping node must not wait for each join address in turn.
func TestJoinStopsWhenCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.NewGossip()
		a, b := startMember(t, n, "a", 1, oneCluster, nil), startMember(t, n, "b", 1, oneCluster, nil)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if reached, err := b.join(ctx, []string{a.end.Address.String()}); reached != 0 || err == nil {
			t.Errorf("join after cancellation = %d, %v, want an error", reached, err)
		}
		stopAll(t, a, b)
	})
}

func TestRejoinAfterPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.NewGossip()
		a, b := startMember(t, n, "a", 1, oneCluster, nil), startMember(t, n, "b", 1, oneCluster, nil)
		s := &SeedDiscovery{Targets: []string{a.end.Address.String()}, Port: 7946, Resolver: &fakeResolver{}, Log: slog.New(slog.DiscardHandler)}
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() { s.Run(ctx, b.MemberTracker) })
		time.Sleep(10 * time.Second)
		n.Cut(a.end, b.end, true)
		time.Sleep(10 * time.Minute)
		if _, alive := b.sees("a"); alive {
			t.Error("b sees a as alive during the partition")
		}
		n.Cut(a.end, b.end, false)
		time.Sleep(2 * time.Minute)
		if _, alive := b.sees("a"); !alive {
			t.Error("b does not see a two minutes after the partition healed")
		}
		cancel()
		wg.Wait()
		stopAll(t, a, b)
	})
}

func FuzzDecodeMemberMeta(f *testing.F) {
	f.Add(Meta{Cluster: oneCluster, Directory: replica.DirectoryID{1}, Zone: "z", PeerAddr: "h:1"}.append(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		m, err := decodeMemberMeta(data)
		if err == nil && !bytes.Equal(m.append(nil), data) && len(data) <= maxMemberMetaBytes {
			again, err := decodeMemberMeta(m.append(nil))
			if err != nil || again != m {
				t.Errorf("decode(encode(%+v)) = %+v, %v", m, again, err)
			}
		}
	})
}

func FuzzDecodeHints(f *testing.F) {
	f.Add(appendHints(nil, []OwnerHint{{Shard: 3, Node: "a", Ownership: 9}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		list, err := decodeHints(data)
		if err != nil {
			return
		}
		again, err := decodeHints(appendHints(nil, list))
		if err != nil || !slices.Equal(again, list) {
			t.Errorf("decode(encode(%v)) = %v, %v", list, again, err)
		}
	})
}

func TestGossipNames(t *testing.T) {
	for _, name := range []string{"a", "a/", "/1", "a/0", "a/01", "a/x", "a/1/2", "a/-1"} {
		if node, start, err := parseGossipName(name); err == nil {
			t.Errorf("parseGossipName(%q) = %s, %d, want an error", name, node, start)
		}
	}
	if node, start, err := parseGossipName(gossipName("node-1", 12)); err != nil || node != "node-1" || start != 12 {
		t.Errorf("parseGossipName(gossipName(node-1, 12)) = %s, %d, %v", node, start, err)
	}
}

func TestStartEnded(t *testing.T) {
	began := time.Unix(1000, 0)
	member := func(start uint64, alive bool, directory byte, since time.Duration) Member {
		return Member{Node: "b", Start: start, Alive: alive, Directory: replica.DirectoryID{directory}, since: began.Add(since)}
	}
	for _, test := range []struct {
		name  string
		known []Member
		after time.Duration // since this node began to gossip
		want  bool
	}{
		{"alive", []Member{member(7, true, 1, 0)}, time.Hour, false},
		{"a later start", []Member{member(8, true, 1, 0)}, 0, true},
		{"a later start that is dead", []Member{member(8, false, 1, 0)}, 0, true},
		{"an earlier start", []Member{member(6, true, 1, 0)}, StartExpiry - 1, false},
		{"dead for a moment", []Member{member(7, false, 1, time.Minute)}, time.Minute + StartExpiry - 1, false},
		{"dead for long", []Member{member(7, false, 1, time.Minute)}, time.Minute + StartExpiry, true},
		{"not met yet", nil, StartExpiry - 1, false},
		{"not met for long", nil, StartExpiry, true},
		{"another directory of the name", []Member{member(8, true, 2, 0)}, StartExpiry - 1, false},
	} {
		m := &MemberTracker{started: began, known: make(map[string]Member)}
		for _, member := range test.known {
			m.known[gossipName(member.Node, member.Start)] = member
		}
		if got := m.StartEnded("b", replica.DirectoryID{1}, 7, began.Add(test.after)); got != test.want {
			t.Errorf("%s: startOver = %v, want %v", test.name, got, test.want)
		}
	}
}

func TestPeerEventLogLevels(t *testing.T) {
	var log bytes.Buffer
	m := &MemberTracker{
		cfg:   Config{Node: "a", Changed: func() {}, Log: slog.New(slog.NewTextHandler(&log, nil))},
		known: make(map[string]Member),
	}
	for _, event := range []struct {
		name  string
		alive bool
		want  string
	}{
		{"a/1", true, ""},
		{"b/1", true, `level=INFO msg="peer up" peer=b`},
		{"b/1", true, ""},
		{"b/2", true, `level=INFO msg="peer up" peer=b`},
		{"b/1", false, ""}, // b has already restarted
		{"b/2", false, `level=WARN msg="peer down" peer=b`},
	} {
		log.Reset()
		m.update(&memberlist.Node{Name: event.name, Meta: Meta{Cluster: oneCluster}.append(nil)}, event.alive)
		if got := log.String(); !strings.Contains(got, event.want) || event.want == "" && got != "" {
			t.Errorf("%s alive=%v logged %q, want %q", event.name, event.alive, got, event.want)
		}
	}
	c := &memberlist.Node{Name: "c/1", Meta: Meta{Cluster: oneCluster}.append(nil)}
	m.update(c, true)
	m.receive(append([]byte{goodbyeMessage}, c.Name...))
	log.Reset()
	if m.update(c, false); !strings.Contains(log.String(), `level=INFO msg="peer left" peer=c`) {
		t.Errorf("an announced departure logged %q", log.String())
	}
}
