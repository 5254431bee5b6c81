package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

var attacks = flag.Duration("attacks", 0, "duration of each attack in TestAttacks; 0 skips the test")

// attackMemory is each node's memory limit, as in the Helm chart. A cgroup enforces it if possible.
const attackMemory = 2 << 30

// smallMemory is the minimum that a node needs to survive a burst of large messages.
const smallMemory = 600 << 20

// One node is under a denial-of-service attack while clients write through all three. No node may
// exit or exceed its memory limit, and no write may be lost.
func TestAttacks(t *testing.T) { runAttacks(t, attackMemory, allAttacks()) }

// Nodes with little memory survive the most memory-intensive attacks.
func TestAttacksOnSmallNodes(t *testing.T) {
	runAttacks(t, smallMemory, []clusterAttack{
		{"a burst of messages", messageBurst}, {"large messages", largeMessages}, {"unread frames", unreadFrames},
	})
}

func runAttacks(t *testing.T, memory int, all []clusterAttack) {
	t.Helper()
	if *attacks == 0 {
		t.Skip("slow; run make attacks")
	}
	t.Setenv("GOMEMLIMIT", strconv.Itoa(memory/100*80))
	c := startProcesses(t, 3, "--shards", fmt.Sprint(loadShards), "--max-memory-bytes", fmt.Sprint(memory/2))
	for _, p := range c.nodes {
		limitMemory(t, p, memory)
	}
	l := startCounterLoad(t, c)
	awaitSettled(t, l.client, c.nodes[0], len(c.nodes))
	sleepRealTime(t, *attacks) // measure the baseline latency without an attack
	t.Logf("%-24s %s", "nothing", l.latencies.reset())
	for _, a := range all {
		t.Run(a.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), *attacks)
			defer cancel()
			a.run(ctx, newAttacker(t, c))
			t.Logf("%-24s %s; %s", a.name, l.latencies.reset(), checkPeakMemory(t, c, memory))
			for i, p := range c.nodes {
				if err := p.Cmd.Process.Signal(noSignal); err != nil {
					t.Fatalf("node %d has ended: %v\n%s", i+1, err, p.stderr)
				}
			}
		})
		if t.Failed() {
			return
		}
		awaitSettled(t, l.client, c.nodes[0], len(c.nodes))
		l.latencies.reset()
	}
	l.stop()
	t.Logf("%d writes, %d unknown, %d rejected", len(l.history.Copy()), l.unknown.Load(), l.rejected.Load())
}

// sleepRealTime sleeps for d or until the test ends.
func sleepRealTime(t *testing.T, d time.Duration) {
	t.Helper()
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-t.Context().Done():
	}
}

// limitMemory moves a process into a memory cgroup. If the test cannot create a cgroup, the process
// runs without a hard limit, but checkPeakMemory still detects excess memory use.
func limitMemory(t *testing.T, p *nodeProcess, memory int) {
	t.Helper()
	const groups = "/sys/fs/cgroup/memory"
	dir, err := os.MkdirTemp(groups, "holdfast-attack-") //nolint:usetesting // cgroups must be created there
	if err != nil {
		t.Logf("no cgroup for process %d: %v", p.Cmd.Process.Pid, err)
		return
	}
	t.Cleanup(func() { os.Remove(dir) })
	for file, value := range map[string]int{"memory.limit_in_bytes": memory, "cgroup.procs": p.Cmd.Process.Pid} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(strconv.Itoa(value)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// checkPeakMemory checks each node's peak memory against the limit. It then resets the peaks and
// returns them as text.
func checkPeakMemory(t *testing.T, c *processCluster, memory int) string {
	t.Helper()
	var text strings.Builder
	text.WriteString("memory")
	for i, p := range c.nodes {
		peak := peakMemory(t, p)
		// Reset the peak; see clear_refs in proc(5).
		if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", p.Cmd.Process.Pid), []byte("5"), 0o200); err != nil {
			t.Errorf("node %d has ended: %v\n%s", i+1, err, p.stderr)
			continue
		}
		if peak > memory {
			t.Errorf("node %d took %d MiB, want at most %d", i+1, peak>>20, memory>>20)
		}
		fmt.Fprintf(&text, " %d", peak>>20)
	}
	return text.String() + " MiB"
}

// noSignal tests whether a process exists.
const noSignal = syscall.Signal(0)

// attacker is an unauthenticated client with its own IP address. It can reach every port of the first node.
type attacker struct {
	t    *testing.T
	args []string // the command-line arguments of the attacked node
	dial net.Dialer
}

func newAttacker(t *testing.T, c *processCluster) *attacker {
	t.Helper()
	a := &attacker{t: t, args: c.args[0]}
	host, _, err := net.SplitHostPort(a.address("http"))
	if err != nil {
		t.Fatal(err)
	}
	ip := net.ParseIP(host).To4()
	ip[3] = 200 // nodes use the low addresses
	a.dial.LocalAddr = &net.TCPAddr{IP: ip}
	return a
}

// address returns the node's address for a listener flag.
func (a *attacker) address(port string) string {
	return a.args[slices.Index(a.args, "--"+port)+1]
}

// each runs the callback on n concurrent connections until ctx ends. Whenever the callback returns,
// it runs again on a new connection. Connection errors are expected and ignored.
func (a *attacker) each(ctx context.Context, port string, n int, do func(conn net.Conn) error) {
	var running sync.WaitGroup
	defer running.Wait()
	for range n {
		running.Go(func() {
			for ctx.Err() == nil {
				a.once(ctx, port, do)
			}
		})
	}
}

func (a *attacker) once(ctx context.Context, port string, do func(conn net.Conn) error) {
	const reconnectDelay = 100 * time.Millisecond // leaves CPU for the nodes
	pause := time.NewTimer(reconnectDelay)
	defer pause.Stop()
	if conn, err := a.dial.DialContext(ctx, "tcp", a.address(port)); err == nil {
		stop := context.AfterFunc(ctx, func() { conn.Close() })
		err := do(conn)
		if stop() {
			conn.Close()
		}
		if errors.Is(err, errAttack) {
			a.t.Error(err)
		}
	}
	select {
	case <-pause.C:
	case <-ctx.Done():
	}
}

// errAttack marks a bug in the attack itself.
var errAttack = errors.New("malformed attack")

// awaitClose waits until the node closes the connection.
func awaitClose(conn net.Conn) error {
	_, err := io.Copy(io.Discard, conn)
	return err
}

// sendHeaders writes a request line and headers.
func sendHeaders(conn net.Conn, method, path string, headers ...string) error {
	_, err := fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: %s\r\n%s\r\n", method, path, conn.RemoteAddr(),
		strings.Join(append(headers, ""), "\r\n"))
	return err
}

// upgrade performs a WebSocket handshake. The returned reader may hold the first frames.
func upgrade(conn net.Conn, path string) (*bufio.Reader, error) {
	err := sendHeaders(conn, http.MethodGet, path, "Upgrade: websocket", "Connection: Upgrade", "Sec-WebSocket-Version: 13",
		"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==")
	if err != nil {
		return nil, err
	}
	reader := bufio.NewReader(conn)
	result, err := http.ReadResponse(reader, nil)
	if err != nil {
		return nil, err
	}
	defer result.Body.Close()
	if result.StatusCode >= http.StatusBadRequest && result.StatusCode < http.StatusInternalServerError &&
		result.StatusCode != http.StatusTooManyRequests {
		return nil, fmt.Errorf("%w: a WebSocket at %s: %s", errAttack, path, result.Status)
	}
	return reader, nil
}

// textFrame returns a whole text message, masked with zeros.
func textFrame(text string) []byte {
	const final, text1, masked, length64 = 0x80, 0x01, 0x80, 127
	frame := []byte{final | text1, masked | length64}
	for shift := 56; shift >= 0; shift -= 8 {
		frame = append(frame, byte(len(text)>>shift))
	}
	frame = append(frame, 0, 0, 0, 0)
	return append(frame, text...)
}

// clusterAttack is a denial-of-service attack that runs until ctx ends.
type clusterAttack struct {
	name string
	run  func(ctx context.Context, a *attacker)
}

// allAttacks returns attacks that succeeded against earlier versions, and variations of them.
func allAttacks() []clusterAttack {
	return []clusterAttack{
		{"unfinished messages", unfinishedMessages},
		{"unread frames", unreadFrames},
		{"missing bodies", incompleteBodies(1100, 1<<20, 0)},
		{"incomplete bodies", incompleteBodies(4000, 10, 9)},
		{"partial headers", partialHeaders("http", 3000, 48<<10)},
		{"unread responses", unreadResponses},
		{"large messages", largeMessages},
		{"a burst of messages", messageBurst},
		{"idempotency keys", exhaustIdempotencyKeys},
		{"silent connections", partialHeaders("http", 5000, 1)},
		{"gossip without the key", gossipStreams},
		{"silent peers", partialHeaders("peer-addr", 300, 0)},
		{"partial headers on the admin listener", partialHeaders("admin", 2000, 100)},
		{"missing bodies on the admin listener", missingAdminBodies},
	}
}

// unfinishedMessages sends most of a large message on each of many sockets.
func unfinishedMessages(ctx context.Context, a *attacker) {
	const sockets, part = 120, 7 << 20
	message := textFrame(strings.Repeat("x", part+1))
	a.each(ctx, "http", sockets, func(conn net.Conn) error {
		if _, err := upgrade(conn, "/objects/ChatRoom/unfinished"); err != nil {
			return err
		}
		if _, err := conn.Write(message[:part]); err != nil {
			return err
		}
		return awaitClose(conn)
	})
}

// unreadFrames joins a room with a long history, and reads nothing.
func unreadFrames(ctx context.Context, a *attacker) {
	const sockets, messages, size = 400, 10, 400 << 10
	chat := `{"username":"x","text":"` + strings.Repeat("x", size) + `"}`
	for range messages {
		a.once(ctx, "http", func(conn net.Conn) error {
			if err := sendHeaders(conn, http.MethodPost, "/objects/ChatRoom/history/messages", "Connection: close",
				fmt.Sprint("Content-Length: ", len(chat))); err != nil {
				return err
			}
			if _, err := conn.Write([]byte(chat)); err != nil {
				return err
			}
			return awaitClose(conn)
		})
	}
	a.each(ctx, "http", sockets, func(conn net.Conn) error {
		if tcp, ok := conn.(*net.TCPConn); ok {
			tcp.SetReadBuffer(4 << 10)
		}
		if _, err := upgrade(conn, "/objects/ChatRoom/history"); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	})
}

// incompleteBodies sends many requests whose bodies are shorter than their Content-Length.
func incompleteBodies(connections, claimed, sent int) func(ctx context.Context, a *attacker) {
	return func(ctx context.Context, a *attacker) {
		a.each(ctx, "http", connections, func(conn net.Conn) error {
			if err := sendHeaders(conn, http.MethodPost, "/objects/Counter/claimed/increment", fmt.Sprint("Content-Length: ", claimed)); err != nil {
				return err
			}
			if _, err := conn.Write(make([]byte, sent)); err != nil {
				return err
			}
			return awaitClose(conn)
		})
	}
}

// partialHeaders sends the beginning of a request on each of many connections to a port.
func partialHeaders(port string, connections, size int) func(ctx context.Context, a *attacker) {
	return func(ctx context.Context, a *attacker) {
		head := ("GET / HTTP/1.1\r\nX: " + strings.Repeat("x", size))[:size]
		a.each(ctx, port, connections, func(conn net.Conn) error {
			if _, err := conn.Write([]byte(head)); err != nil {
				return err
			}
			return awaitClose(conn)
		})
	}
}

// missingAdminBodies starts requests that need no token, and withholds their bodies. Probes and scrapes
// from another address must still be answered.
func missingAdminBodies(ctx context.Context, a *attacker) {
	const connections = 100
	var running sync.WaitGroup
	defer running.Wait()
	for _, path := range []string{"/console/console.css", "/metrics"} {
		running.Go(func() {
			a.each(ctx, "admin", connections, func(conn net.Conn) error {
				if err := sendHeaders(conn, http.MethodGet, path, "Content-Length: 1"); err != nil {
					return err
				}
				return awaitClose(conn)
			})
		})
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 10 * time.Second}
	for ctx.Err() == nil && !a.t.Failed() {
		sleepRealTime(a.t, 200*time.Millisecond)
		for _, path := range []string{"/livez", "/readyz", "/metrics"} {
			response, err := client.Get("http://" + a.address("admin") + path)
			if err != nil {
				a.t.Errorf("GET %s during the attack: %v", path, err)
				continue
			}
			response.Body.Close()
			if response.StatusCode != http.StatusOK {
				a.t.Errorf("GET %s during the attack = %s, want 200", path, response.Status)
			}
		}
	}
}

// unreadResponses requests large responses and does not read them.
func unreadResponses(ctx context.Context, a *attacker) {
	const connections, messages, size = 60, 20, 1 << 20
	chat := `{"username":"x","text":"` + strings.Repeat("x", size) + `"}`
	for range messages {
		a.once(ctx, "http", func(conn net.Conn) error {
			if err := sendHeaders(conn, http.MethodPost, "/objects/ChatRoom/answers/messages", "Connection: close",
				fmt.Sprint("Content-Length: ", len(chat))); err != nil {
				return err
			}
			if _, err := conn.Write([]byte(chat)); err != nil {
				return err
			}
			return awaitClose(conn)
		})
	}
	a.each(ctx, "http", connections, func(conn net.Conn) error {
		if err := sendHeaders(conn, http.MethodGet, "/objects/ChatRoom/answers/messages"); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	})
}

// largeMessages saturates the links between nodes.
func largeMessages(ctx context.Context, a *attacker) {
	const sockets, size = 40, 7 << 20
	message := textFrame(strings.Repeat("x", size))
	var room atomic.Int64
	a.each(ctx, "http", sockets, func(conn net.Conn) error {
		if _, err := upgrade(conn, fmt.Sprint("/objects/ChatRoom/large-", room.Add(1))); err != nil {
			return err
		}
		for {
			if _, err := conn.Write(message); err != nil {
				return err
			}
		}
	})
}

// messageBurst sends on many sockets at once.
func messageBurst(ctx context.Context, a *attacker) {
	const sockets, rooms, size = 900, 30, 250 << 10
	message := textFrame(`{"type":"chat","username":"x","text":"` + strings.Repeat("x", size) + `"}`)
	var room atomic.Int64
	a.each(ctx, "http", sockets, func(conn net.Conn) error {
		if _, err := upgrade(conn, fmt.Sprint("/objects/ChatRoom/burst-", room.Add(1)%rooms)); err != nil {
			return err
		}
		if _, err := conn.Write(message); err != nil {
			return err
		}
		return awaitClose(conn)
	})
}

// exhaustIdempotencyKeys sends requests to one object, each with a new idempotency key.
func exhaustIdempotencyKeys(ctx context.Context, a *attacker) {
	const connections = 32
	var key atomic.Int64
	a.each(ctx, "http", connections, func(conn net.Conn) error {
		responses := make([]byte, 4<<10)
		for {
			if err := sendHeaders(conn, http.MethodPost, "/objects/Counter/keys/increment",
				fmt.Sprint("Idempotency-Key: attack-", key.Add(1)), "Content-Length: 0"); err != nil {
				return err
			}
			if _, err := conn.Read(responses); err != nil {
				return err
			}
		}
	})
}

// gossipStreams imitates large encrypted memberlist messages.
func gossipStreams(ctx context.Context, a *attacker) {
	const streams, encrypted, size = 60, 10, 19 << 20
	head := []byte{encrypted, size >> 24, size >> 16 & 0xff, size >> 8 & 0xff, size & 0xff}
	a.each(ctx, "gossip", streams, func(conn net.Conn) error {
		if _, err := conn.Write(head); err != nil {
			return err
		}
		if _, err := conn.Write(make([]byte, size)); err != nil {
			return err
		}
		return awaitClose(conn)
	})
}
