package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"
)

// Sockets that exhaust the memory budget are closed. The node keeps serving other clients and stays
// below twice --max-memory-bytes, the Helm chart's limit, as measured by the kernel.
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
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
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
			t.Errorf("%d calls of another client were answered meanwhile, want more", calls)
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
			_, _ = conn.Write([]byte{0x82, 0x80 | 127, 0, 0, 0, 0, 0, 0x80, 0, 0, 0, 0, 0, 0}) // binary, 8 MiB, and a mask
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
	const sockets = 90 // which would take 360 MiB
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
