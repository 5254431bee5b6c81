package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/cmd/holdfast-bench/internal/bareroom"
)

// This program re-executes itself with these subcommands to run the baseline servers.
const (
	roleEmpty  = "serve-empty"
	roleFanOut = "serve-fanout"
	roleRooms  = "serve-rooms"
)

const headerTimeout = 10 * time.Second

func serveUntil(ctx context.Context, out io.Writer, handler http.Handler) error {
	var listen net.ListenConfig
	listener, err := listen.Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: headerTimeout}
	stopped := context.AfterFunc(ctx, func() { server.Close() }) //nolint:errcheck // the process ends
	defer stopped()
	if _, err := fmt.Fprintf(out, "%s http://%s\n", clientsLine, listener.Addr()); err != nil {
		return err
	}
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func serveBareRooms(ctx context.Context, out io.Writer) error {
	server, err := bareroom.NewServer()
	if err != nil {
		return err
	}
	defer server.Close()
	return serveUntil(ctx, out, server)
}

// baselineRoom broadcasts each message with one prepared frame and one write per socket.
type baselineRoom struct {
	mu      sync.Mutex // guards the following field, and writes to the sockets
	sockets []*websocket.Conn
}

func (room *baselineRoom) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	upgrader := websocket.Upgrader{}
	socket, err := upgrader.Upgrade(w, r, nil)
	if err != nil {
		return // Upgrade has sent the error
	}
	defer socket.Close() //nolint:errcheck // the client is gone
	room.mu.Lock()
	room.sockets = append(room.sockets, socket)
	room.mu.Unlock()
	for {
		kind, data, err := socket.ReadMessage()
		if err != nil {
			return // the client is gone; its socket stays in the list until the process ends
		}
		if err := room.broadcast(kind, data); err != nil {
			return
		}
	}
}

func (room *baselineRoom) broadcast(kind int, data []byte) error {
	frame, err := websocket.NewPreparedMessage(kind, data)
	if err != nil {
		return err
	}
	room.mu.Lock()
	defer room.mu.Unlock()
	for _, socket := range room.sockets {
		if err := socket.WritePreparedMessage(frame); err != nil {
			return err
		}
	}
	return nil
}
