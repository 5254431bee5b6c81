package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/gorilla/websocket"
)

// flood sends text on many connections from 127.0.0.2 and reads at most one byte from each.
func flood(t *testing.T, p *nodeProcess, connections int, text string) (conns []net.Conn) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("needs a second loopback address")
	}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	address := strings.TrimPrefix(p.url, "http://")
	var running sync.WaitGroup
	var opening sync.Mutex
	left := connections
	for range 32 {
		running.Go(func() {
			for {
				opening.Lock()
				left--
				over := left < 0
				opening.Unlock()
				if over {
					return
				}
				conn, err := dialer.DialContext(t.Context(), "tcp", address)
				if err != nil {
					t.Error(err)
					return
				}
				t.Cleanup(func() { conn.Close() })
				opening.Lock()
				conns = append(conns, conn)
				opening.Unlock()
				_ = conn.(*net.TCPConn).SetReadBuffer(4096)
				_ = conn.SetWriteDeadline(time.Now().Add(10 * time.Second))
				_, _ = io.WriteString(conn, text) // the node may close the connection
				if strings.HasSuffix(text, "\r\n\r\n") && strings.HasPrefix(text, "GET") {
					_, _ = conn.Read(make([]byte, 1)) // wait for a response or a close
				}
			}
		})
	}
	running.Wait()
	return conns
}

// startWithMemoryMiB starts a node with the given memory limit. The node's memory budget is half of
// that limit.
func startWithMemoryMiB(t *testing.T, mib int) *nodeProcess {
	t.Helper()
	return startLimited(t, mib<<20, "--shards", "4")
}

// wantHealthy checks that other clients are served and that the node stays within its memory limit.
// It asks the kernel for the memory use, since the node's own accounting is under test.
func wantHealthy(t *testing.T, p *nodeProcess, mib int) {
	t.Helper()
	client := newClient(t, nil)
	for i := range 20 {
		if _, err := tryHTTP(t.Context(), client, http.MethodPost, p.url+"/objects/ChatRoom/others/messages",
			`{"username":"u","text":"t"}`); err != nil {
			t.Fatalf("request %d of another client: %v", i, err)
		}
	}
	mib += 48 // fixed overhead of databases and connections
	peak := peakMemory(t, p) >> 20
	t.Logf("the node needed %d MiB", peak)
	if peak > mib {
		t.Errorf("the node needed %d MiB, want at most %d", peak, mib)
	}
}

func TestMissingBodiesDoNotBlockOtherClients(t *testing.T) {
	t.Parallel()
	const mib = 128 // allows 1,024 requests in flight and 256 pending bodies
	p := startWithMemoryMiB(t, mib)
	for _, length := range []int{1 << 20, 10} {
		flood(t, p, 1100, fmt.Sprintf("POST /objects/ChatRoom/x/messages HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", length))
		wantHealthy(t, p, mib)
	}
}

func TestSlowHeadersStayWithinMemoryLimit(t *testing.T) {
	t.Parallel()
	const mib = 128
	for name, headers := range map[string]string{"a long line": "X: " + strings.Repeat("x", 48<<10), "many fields": shortFields(800)} {
		t.Run(name, func(t *testing.T) {
			p := startWithMemoryMiB(t, mib)
			flood(t, p, 3000, "GET / HTTP/1.1\r\nHost: localhost\r\n"+headers)
			wantHealthy(t, p, mib)
		})
	}
}

// The headers of thousands of connections become readable at the same instant. Evicted connections
// must free their memory before the others have read theirs.
func TestHeaderBurstStaysWithinMemoryLimit(t *testing.T) {
	t.Parallel()
	const mib = 128
	p := startWithMemoryMiB(t, mib)
	conns := flood(t, p, 3000, "GET / HTTP/1.1\r\nHost: localhost\r\n")
	wantHealthy(t, p, mib) // the node has accepted all earlier connections
	if err := p.Cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	headers := shortFields(8000)
	for _, conn := range conns {
		_, _ = io.WriteString(conn, headers) // the node may have closed the connection
	}
	if err := p.Cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	// The node refuses requests while evicted connections still hold most of the budget.
	for _, conn := range conns {
		_, _ = io.Copy(io.Discard, conn) // ends at the eviction, or else at the header timeout
	}
	wantHealthy(t, p, mib)
}

// shortFields returns n header fields, which take 20 times their size once they are parsed.
func shortFields(n int) string {
	var fields strings.Builder
	for i := range n {
		fmt.Fprintf(&fields, "%x:\n", i)
	}
	return fields.String()
}

func TestUnreadResponsesStayWithinMemoryLimit(t *testing.T) {
	t.Parallel()
	const mib = 256
	p := startWithMemoryMiB(t, mib)
	client := newClient(t, nil)
	for range 8 { // makes each response 15 MiB
		body := `{"username":"u","text":"` + strings.Repeat("x", 1900<<10) + `"}`
		if _, err := tryHTTP(t.Context(), client, http.MethodPost, p.url+"/objects/ChatRoom/long/messages", body); err != nil {
			t.Fatal(err)
		}
	}
	flood(t, p, 100, "GET /objects/ChatRoom/long/messages HTTP/1.1\r\nHost: localhost\r\n\r\n")
	wantHealthy(t, p, mib)
}

// A connection flood must leave enough file descriptors for the databases.
func TestConnectionFloodLeavesFileDescriptors(t *testing.T) {
	t.Parallel()
	if testing.Short() || runtime.GOOS != "linux" {
		t.Skip("starts a real process under a limit of its shell")
	}
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	limited := func(files string) (*nodeProcess, error) {
		return runProcess(t, exec.Command("sh", "-c", `ulimit -n "$1"; shift; exec "$@"`, "sh", files,
			path, "--data", t.TempDir(), "--http", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--shards", "4"))
	}
	if _, err := limited("1000"); err == nil || !strings.Contains(err.Error(), "ulimit -n") {
		t.Errorf("a node with 1,000 files = %v, want an error that says what to set", err)
	}
	p, err := limited("1024")
	if err != nil {
		t.Fatal(err)
	}
	flood(t, p, 1500, "GET / HT")
	client := newClient(t, nil)
	for i := range 40 { // the databases open new files every few MiB
		body := `{"username":"u","text":"` + strings.Repeat("x", 1900<<10) + `"}`
		if _, err := tryHTTP(t.Context(), client, http.MethodPost,
			fmt.Sprintf("%s/objects/ChatRoom/r%d/messages", p.url, i), body); err != nil {
			t.Fatalf("write %d during the flood: %v\n%s", i, err, p.stderr)
		}
	}
	if log := p.stderr.String(); strings.Contains(log, "too many open files") {
		t.Errorf("the node ran out of files:\n%s", log)
	}
}

// Sockets that exhaust the memory budget are closed, and the node keeps serving other clients. Its
// resident memory stays below twice --max-memory-bytes, which is the limit that the Helm chart sets.
func TestSocketsStayWithinMemoryLimit(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	for name, attack := range map[string]func(t *testing.T, p *nodeProcess){
		"unfinished messages": sendPartialMessages,
		"frames not read":     leaveFramesUnread,
	} {
		t.Run(name, func(t *testing.T) {
			const held = 128 * mib
			p := startLimited(t, 2*held/100*95, "--max-memory-bytes", fmt.Sprint(held), "--shards", "4")
			others := startBackgroundClient(t, p)
			attack(t, p)
			others()
			if peak := peakMemory(t, p); peak > 2*held {
				t.Errorf("the node needed %d MiB, want at most %d", peak/mib, 2*held/mib)
			} else {
				t.Logf("the node needed %d MiB", peak/mib)
			}
		})
	}
}

// peakMemory returns the process's peak resident memory, excluding file-backed pages.
func peakMemory(t *testing.T, p *nodeProcess) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Cmd.Process.Pid))
	if err != nil {
		t.Skip(err) // not Linux
	}
	sizes := make(map[string]int)
	for line := range strings.Lines(string(status)) {
		name, size, _ := strings.Cut(line, ":")
		sizes[name], _ = strconv.Atoi(strings.TrimSuffix(strings.TrimSpace(size), " kB"))
	}
	if sizes["VmHWM"] == 0 {
		t.Fatalf("no VmHWM in %s", status)
	}
	return (sizes["VmHWM"] - sizes["RssFile"]) << 10
}

// startBackgroundClient sends requests until the returned function is called. All must succeed.
func startBackgroundClient(t *testing.T, p *nodeProcess) func() {
	t.Helper()
	client := newClient(t, nil)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	calls := 0
	running.Go(func() {
		for ; ctx.Err() == nil; calls++ {
			if _, err := tryHTTP(t.Context(), client, http.MethodPost, p.url+"/objects/Counter/others/increment", ""); err != nil {
				t.Errorf("call %d of another client: %v", calls, err)
				return
			}
		}
	})
	return func() {
		t.Helper()
		cancel()
		running.Wait()
		if calls < 10 {
			t.Errorf("%d calls of another client got a response meanwhile, want more", calls)
		}
	}
}

// sendPartialMessages starts an 8 MiB message on many sockets and finishes none. It returns once
// the node has read everything or closed some sockets.
func sendPartialMessages(t *testing.T, p *nodeProcess) {
	t.Helper()
	const sockets = 70
	part := make([]byte, 7<<20)
	conns := make([]net.Conn, sockets)
	for i := range conns {
		conns[i] = openSocket(t, p, fmt.Sprint("hoard-", i), 0)
	}
	var running sync.WaitGroup
	var ended atomic.Int32
	for _, conn := range conns {
		running.Go(func() {
			_, _ = conn.Write([]byte{0x82, 0x80 | 127, 0, 0, 0, 0, 0, 0x80, 0, 0, 0, 0, 0, 0}) // header of a masked 8 MiB binary frame
			if _, err := conn.Write(part); err != nil && ended.Add(1) == 5 {
				for _, other := range conns {
					_ = other.SetWriteDeadline(time.Now())
				}
			}
		})
	}
	running.Wait()
}

// leaveFramesUnread opens many sockets that are each sent almost 4 MiB, and reads nothing.
func leaveFramesUnread(t *testing.T, p *nodeProcess) {
	t.Helper()
	const sockets = 90 // buffering all their frames would take 360 MiB
	client := newClient(t, nil)
	for range 2 {
		body := `{"username":"u","text":"` + strings.Repeat("x", 1900<<10) + `"}`
		if _, err := tryHTTP(t.Context(), client, http.MethodPost, p.url+"/objects/ChatRoom/hoard/messages", body); err != nil {
			t.Fatal(err)
		}
	}
	for range sockets {
		openSocket(t, p, "hoard", 4096)
	}
}

// openSocket opens a WebSocket and returns the underlying connection.
func openSocket(t *testing.T, p *nodeProcess, room string, readBuffer int) net.Conn {
	t.Helper()
	dialer := websocket.Dialer{
		HandshakeTimeout: time.Minute,
		NetDialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			if tcp, ok := conn.(*net.TCPConn); ok && readBuffer > 0 {
				err = tcp.SetReadBuffer(readBuffer)
			}
			return conn, err
		},
	}
	socket, response, err := dialer.DialContext(t.Context(), "ws"+strings.TrimPrefix(p.url, "http")+"/objects/ChatRoom/"+room+"/ws", nil)
	if err != nil {
		t.Fatalf("open a socket of %s: %v, %v", room, response, err)
	}
	t.Cleanup(func() { socket.Close() })
	return socket.NetConn()
}

// Unauthenticated gossip streams must not exhaust memory. The risk is that memberlist buffers a
// whole message, of a size that the sender chooses, before it authenticates the sender.
func TestUnauthenticatedGossipMemoryLimit(t *testing.T) {
	t.Parallel()
	const (
		streams = 60
		claimed = 19 << 20
		most    = 200 << 20
		timeout = 20 * time.Second
	)
	c := prepareProcesses(t, 1)
	c.start(t, 0)
	if t.Failed() {
		return
	}
	before := peakMemory(t, c.nodes[0])
	address := c.args[0][slices.Index(c.args[0], "--gossip")+1]
	var sending sync.WaitGroup
	for i := range streams {
		sending.Go(func() {
			d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 3, byte(1+i))}}
			conn, err := d.DialContext(t.Context(), "tcp", address)
			if err != nil {
				t.Errorf("dial: %v", err)
				return
			}
			defer conn.Close()
			if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
				t.Error(err)
				return
			}
			const encrypted = 10 // memberlist's message type
			junk := make([]byte, claimed)
			copy(junk, []byte{encrypted, claimed >> 24, claimed >> 16 & 0xff, 0, 0})
			conn.Write(junk) // expected to fail
		})
	}
	sending.Wait()
	grown := peakMemory(t, c.nodes[0]) - before
	t.Logf("%d streams of %d MiB without the key took %d MiB", streams, claimed>>20, grown>>20)
	if grown > most {
		t.Errorf("unauthenticated streams took %d MiB of memory, want at most %d", grown>>20, most>>20)
	}
}
