package link

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestParseClusterKeys(t *testing.T) {
	a, b := strings.Repeat("a", MinClusterKeyBytes), strings.Repeat("b", 44)
	broken := strings.Repeat("c", wrappedLine) + "\n" + b
	for content, want := range map[string][]string{
		a:                       {a},
		a + "\n":                {a},
		a + "\n" + b + "\n":     {a, b},
		a + "\r\n" + b + "\r\n": {a, b},
		"\n" + a + " \n " + b:   {a, b},
		a + "\nshort":           {a + "\nshort"}, // a random binary key may contain a newline
		broken:                  {broken},
		a[1:]:                   nil,
		"":                      nil,
	} {
		got, err := parseClusterKeys([]byte(content))
		if (err == nil) != (want != nil) || string(bytes.Join(got, []byte("|"))) != strings.Join(want, "|") {
			t.Errorf("parseClusterKeys(%q) = %q, %v, want %q", content, got, err, want)
		}
	}
}

// keyedNode is a node whose key comes from a file of its own.
type keyedNode struct {
	file string
	key  *Credentials
	link *Connector
	dial func(context.Context) (net.Conn, error)
}

func newKeyedNode(t *testing.T, content string, peer *func(context.Context) (net.Conn, error)) *keyedNode {
	t.Helper()
	n := &keyedNode{file: filepath.Join(t.TempDir(), "cluster.key")}
	n.write(t, content)
	var err error
	if n.key, err = LoadCredentials(CredentialFiles{ClusterKey: n.file}); err != nil {
		t.Fatal(err)
	}
	n.link = New(n.key, func(ctx context.Context, _ string) (net.Conn, error) { return (*peer)(ctx) }, slog.New(slog.DiscardHandler))
	n.link.Handle(ProtocolRaft, func(c net.Conn) {
		defer c.Close()
		io.Copy(c, c)
	})
	listener, dial := pipes()
	n.dial = dial
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := n.link.Serve(listener); err != nil {
			t.Errorf("Serve() = %v", err)
		}
	})
	t.Cleanup(func() {
		if err := n.link.Close(); err != nil {
			t.Errorf("Close() = %v", err)
		}
		serving.Wait()
	})
	return n
}

func (n *keyedNode) write(t *testing.T, content string) {
	t.Helper()
	if err := os.WriteFile(n.file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// reaches reports whether a peer accepts the node's connections and reads its gossip.
func (n *keyedNode) reaches(t *testing.T, peer *keyedNode) bool {
	t.Helper()
	conn, err := n.link.Dial(t.Context(), "peer", ProtocolRaft)
	if err != nil {
		return false
	}
	defer conn.Close()
	if err := ping(conn); err != nil {
		return false
	}
	for _, key := range peer.key.GossipKeys() {
		if bytes.Equal(key, n.key.GossipKeys()[0]) {
			return true
		}
	}
	return false
}

// Nodes accept each other throughout a three-step key rotation, and reject the old key afterwards.
func TestClusterKeyRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC))) // the certificates are not valid before 2020
		before, after := strings.Repeat("o", 44), strings.Repeat("n", 44)
		var toA, toB func(context.Context) (net.Conn, error)
		a, b := newKeyedNode(t, before, &toB), newKeyedNode(t, before, &toA)
		toA, toB = a.dial, b.dial
		for _, step := range []string{before + "\n" + after, after + "\n" + before, after} {
			for _, n := range []*keyedNode{a, b} {
				n.write(t, step)
				time.Sleep(reloadWait)
				if !a.reaches(t, b) || !b.reaches(t, a) {
					t.Fatalf("two nodes reject each other in step %.3q…", step)
				}
			}
		}
		if keys := a.key.GossipKeys(); len(keys) != 1 {
			t.Errorf("gossip accepts %d keys in the end, want 1", len(keys))
		}
		old := newKeyedNode(t, before, &toA)
		if old.reaches(t, a) {
			t.Error("the old key is accepted in the end")
		}
		a.write(t, "too short")
		time.Sleep(reloadWait)
		if !a.key.ReloadFailed() || !b.reaches(t, a) {
			t.Error("a file that holds no key has to be rejected, and the old one kept")
		}
	})
}
