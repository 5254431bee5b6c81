package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

const chatMessage = `{"type":"chat","username":"bench","text":"The quick brown fox jumps over the lazy dog."}`

// dialSocket opens a WebSocket. It repeats a handshake that gets 503 or 504.
func dialSocket(ctx context.Context, address, path string) (*websocket.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, operationTimeout)
	defer cancel()
	dialer := websocket.Dialer{ReadBufferSize: 1024, WriteBufferSize: 1024}
	for {
		socket, response, err := dialer.DialContext(ctx, "ws://"+address+path, nil) //nolint:bodyclose // the body is in memory
		if err == nil {
			return socket, nil
		}
		if response != nil {
			err = statusError(response)
		}
		if !errors.Is(err, errFailed) || !retry.Sleep(ctx, pollInterval) {
			return nil, fmt.Errorf("open a socket to %s: %w", path, err)
		}
	}
}

// chatClient holds all members of one room. In an operation, one of them sends a message and all receive it.
type chatClient struct {
	// Immutable after dialChat.
	sockets []*websocket.Conn
	arrived chan struct{} // signaled when the last member has the message
	failed  chan error    // the first error of any socket
	readers sync.WaitGroup

	missing atomic.Int64 // members that do not have the message yet
}

// dialChat fills a room with members, who are spread over the servers, beginning with the given one.
func dialChat(ctx context.Context, servers processCluster, first int, path string, size int) (*chatClient, error) {
	c := &chatClient{sockets: make([]*websocket.Conn, size), arrived: make(chan struct{}, 1), failed: make(chan error, 1)}
	err := forEach(ctx, size, func(i int) (err error) {
		if c.sockets[i], err = dialSocket(ctx, servers.address(first+i), path); err == nil {
			c.readers.Go(func() { c.read(c.sockets[i]) })
		}
		return err
	})
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// read counts chat messages and ignores all others.
func (c *chatClient) read(socket *websocket.Conn) {
	for {
		_, data, err := socket.ReadMessage()
		if err != nil {
			select {
			case c.failed <- err:
			default: // only the first error matters
			}
			return
		}
		if bytes.Contains(data, []byte(`"type":"chat"`)) && c.missing.Add(-1) == 0 {
			c.arrived <- struct{}{}
		}
	}
}

func (c *chatClient) do(_ context.Context, n int) error {
	c.missing.Store(int64(len(c.sockets)))
	if err := c.sockets[n%len(c.sockets)].WriteMessage(websocket.TextMessage, []byte(chatMessage)); err != nil {
		return err
	}
	select {
	case <-c.arrived:
		return nil
	case err := <-c.failed:
		return fmt.Errorf("a socket was lost: %w", err)
	case <-time.After(operationTimeout):
		return fmt.Errorf("%d sockets did not get the message", c.missing.Load())
	}
}

func (c *chatClient) close() {
	for _, socket := range c.sockets {
		if socket != nil {
			_ = socket.Close()
		}
	}
	c.readers.Wait()
}
