package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// noSignal tests whether a process exists.
const noSignal = syscall.Signal(0)

// attacker is an unauthenticated client with its own IP address that can reach every port of the
// first node.
type attacker struct {
	t    *testing.T
	args []string // of the node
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

// each runs do on n connections until ctx ends, reconnecting whenever it returns. Connection errors
// are expected.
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
