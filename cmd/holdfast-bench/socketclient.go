package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	arrivalTimeout    = 30 * time.Second // for one message to reach all sockets
	socketBufferBytes = 1024
	setupWorkers      = 64
)

// forEach calls work for each number below n, with setupWorkers calls at a time. It stops at the
// first error.
func forEach(ctx context.Context, n int, work func(i int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(n, setupWorkers) {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && ctx.Err() == nil; i = int(next.Add(1)) - 1 {
				if err := work(i); err != nil {
					cancel(err)
				}
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}

// dialSocket opens a WebSocket and returns it with the headers of the handshake response.
func dialSocket(ctx context.Context, address, path string) (*websocket.Conn, http.Header, error) {
	dialer := websocket.Dialer{HandshakeTimeout: arrivalTimeout, ReadBufferSize: socketBufferBytes, WriteBufferSize: socketBufferBytes}
	socket, response, err := dialer.DialContext(ctx, "ws://"+address+path, nil)
	if response == nil {
		return nil, nil, fmt.Errorf("open a socket: %w", err)
	}
	defer response.Body.Close()
	if err != nil {
		body, _ := io.ReadAll(response.Body) // the body only adds detail
		err = fmt.Errorf("open a socket: %s: %s", response.Status, bytes.TrimSpace(body))
		if response.StatusCode == http.StatusServiceUnavailable || response.StatusCode == http.StatusGatewayTimeout {
			err = fmt.Errorf("%w: %w", errUnavailable, err)
		}
		return nil, nil, err
	}
	return socket, response.Header, nil
}

// setUpSocket is like dialSocket, but repeats a handshake that gets 503 or 504.
func setUpSocket(ctx context.Context, address, path string) (socket *websocket.Conn, err error) {
	for range maxAttempts {
		if socket, _, err = dialSocket(ctx, address, path); !errors.Is(err, errUnavailable) || !retry.Sleep(ctx, firstBackoff) {
			break
		}
	}
	return socket, err
}

// chatRoomClients is a set of sockets in one room. The sockets take turns to send a message, and all
// of them receive it.
type chatRoomClients struct {
	// Immutable after dialGroup.
	sockets []*websocket.Conn
	arrived chan struct{} // signaled when the last socket has the message
	failed  chan error    // the first error of any socket
	readers sync.WaitGroup

	sent int // owned by the caller of broadcast

	missing atomic.Int64 // sockets that do not have the message yet
	last    atomic.Pointer[[]byte]
}

// dialGroup opens sockets to one path, spread over the addresses.
func dialGroup(ctx context.Context, addresses []string, path string, size int) (*chatRoomClients, error) {
	a := &chatRoomClients{sockets: make([]*websocket.Conn, size), arrived: make(chan struct{}, 1), failed: make(chan error, 1)}
	err := forEach(ctx, size, func(i int) (err error) {
		if a.sockets[i], err = setUpSocket(ctx, addresses[i%len(addresses)], path); err == nil {
			a.readers.Go(func() { a.read(a.sockets[i]) })
		}
		return err
	})
	if err != nil {
		a.close()
		return nil, err
	}
	return a, nil
}

// read counts chat messages and ignores all others.
func (a *chatRoomClients) read(socket *websocket.Conn) {
	for {
		_, data, err := socket.ReadMessage()
		if err != nil {
			select {
			case a.failed <- err:
			default: // only the first error matters
			}
			return
		}
		if !bytes.Contains(data, []byte(`"type":"chat"`)) {
			continue
		}
		if a.missing.Add(-1) == 0 {
			a.last.Store(&data)
			a.arrived <- struct{}{}
		}
	}
}

// broadcast sends a message and returns the time until all sockets have received it.
func (a *chatRoomClients) broadcast(ctx context.Context, message []byte) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, arrivalTimeout)
	defer cancel()
	a.missing.Store(int64(len(a.sockets)))
	begin := time.Now()
	a.sent++
	if err := a.sockets[a.sent%len(a.sockets)].WriteMessage(websocket.TextMessage, message); err != nil {
		return 0, err
	}
	select {
	case <-a.arrived:
		return time.Since(begin), nil
	case err := <-a.failed:
		return 0, fmt.Errorf("fan-out: a socket was lost: %w", err)
	case <-ctx.Done():
		return 0, fmt.Errorf("fan-out: %d sockets did not get the message: %w", a.missing.Load(), ctx.Err())
	}
}

func (a *chatRoomClients) close() {
	for _, socket := range a.sockets {
		if socket != nil {
			socket.Close() //nolint:errcheck // the measurement is over
		}
	}
	a.readers.Wait()
}
