package transport

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/transport/gateway"
)

const fanoutSockets = 2000

// BenchmarkFanout compares a broadcast with a bare loop that writes the same frame to as many
// connections. The share metric is the loop's time divided by the gateway's.
func BenchmarkFanout(b *testing.B) {
	s := &fakeDispatcher{}
	x := newTestServer(b, s, loopback, ServerConfig{}, gateway.Config{PingInterval: time.Hour}, MetricHooks{})
	x.server.log = slog.New(slog.DiscardHandler)
	frame := text(strings.Repeat("m", 200))
	wire := append([]byte{0x81, 126, 0, 200}, frame.Data...)

	var arrived sync.WaitGroup
	var clients sync.WaitGroup
	drain := func(c net.Conn) {
		clients.Go(func() {
			for buf := make([]byte, len(wire)); ; {
				if _, err := io.ReadFull(c, buf); err != nil {
					return
				}
				arrived.Done()
			}
		})
	}
	for range fanoutSockets {
		drain(openRaw(b, x, lobbyPath))
	}
	bare, far := barePairs(b, fanoutSockets)
	for _, c := range far {
		drain(c)
	}

	var gatewayTime, bareTime time.Duration
	for b.Loop() {
		arrived.Add(fanoutSockets)
		began := time.Now()
		for _, c := range bare {
			if _, err := c.Write(wire); err != nil {
				b.Fatal(err)
			}
		}
		arrived.Wait()
		bareTime += time.Since(began)

		arrived.Add(fanoutSockets)
		began = time.Now()
		s.gateway.Deliver(lobby(), frame)
		arrived.Wait()
		gatewayTime += time.Since(began)
	}
	b.ReportMetric(bareTime.Seconds()/gatewayTime.Seconds(), "share")
	b.ReportMetric(gatewayTime.Seconds()/float64(b.N)/fanoutSockets*1e9, "gateway-ns/frame")
	b.ReportMetric(bareTime.Seconds()/float64(b.N)/fanoutSockets*1e9, "bare-ns/frame")
	b.ReportMetric(0, "ns/op")
	closeAll(bare)
	x.stop()
	clients.Wait()
	closeAll(far)
}

// BenchmarkIdleSocket measures the heap and stack of an idle socket, excluding the client's end.
func BenchmarkIdleSocket(b *testing.B) {
	const sockets = 1000
	s := &fakeDispatcher{}
	x := newTestServer(b, s, loopback, ServerConfig{}, gateway.Config{PingInterval: time.Hour}, MetricHooks{})
	x.server.log = slog.New(slog.DiscardHandler)
	for b.Loop() {
		before := memoryInUse()
		near, far := barePairs(b, sockets)
		plain := (memoryInUse() - before) / 2 // the clients' ends use half of the memory

		before = memoryInUse()
		conns := make([]net.Conn, 0, sockets)
		for range sockets {
			conns = append(conns, openRaw(b, x, lobbyPath))
		}
		b.ReportMetric(float64(memoryInUse()-before-plain)/sockets, "B/socket")
		closeAll(near)
		closeAll(far)
		closeAll(conns)
		s.until(b, "all have gone", func() bool { return len(s.ends) == len(s.opened) })
	}
	b.ReportMetric(0, "ns/op")
	x.stop()
}

func memoryInUse() int64 {
	for range 3 {
		runtime.GC() // emptying a sync.Pool takes two cycles
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}

// openRaw completes a WebSocket handshake and returns the raw connection.
func openRaw(b *testing.B, x *testServer, path string) net.Conn {
	b.Helper()
	c, br := x.raw(b, fmt.Sprintf("GET %s HTTP/1.1\r\nHost: n\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n", path))
	resp, err := http.ReadResponse(br, nil)
	if err != nil {
		b.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusSwitchingProtocols {
		b.Fatalf("handshake = %s", resp.Status)
	}
	return c
}

// barePairs returns both ends of n connections.
func barePairs(b *testing.B, n int) (near, far []net.Conn) {
	b.Helper()
	l, dial := loopback(b)
	defer l.Close()
	for range n {
		c, err := dial(b.Context())
		if err != nil {
			b.Fatal(err)
		}
		far = append(far, c)
		server, err := l.Accept()
		if err != nil {
			b.Fatal(err)
		}
		near = append(near, server)
	}
	return near, far
}

func closeAll(conns []net.Conn) {
	for _, c := range conns {
		c.Close()
	}
}
