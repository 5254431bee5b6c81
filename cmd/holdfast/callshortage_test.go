package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

// flood sends text on many connections from 127.0.0.2 and reads at most one byte from each.
func flood(t *testing.T, p *nodeProcess, connections int, text string) {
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
}

// startWithMemoryMiB starts a node with a memory limit, half of which is its memory budget.
func startWithMemoryMiB(t *testing.T, mib int) *nodeProcess {
	t.Helper()
	return startLimited(t, mib<<20, "--shards", "4")
}

// wantHealthy checks that other clients are served and that the node stays within its limit. It
// uses the kernel's numbers, since the node's own accounting is under test.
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
	p := startWithMemoryMiB(t, mib)
	flood(t, p, 3000, "GET / HTTP/1.1\r\nHost: localhost\r\nX: "+strings.Repeat("x", 48<<10))
	wantHealthy(t, p, mib)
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
