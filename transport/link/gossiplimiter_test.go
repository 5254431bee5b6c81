package link

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"
)

func TestGossipStreamSizeLimit(t *testing.T) {
	link := New(nil, nil, slog.New(slog.DiscardHandler))
	defer link.Close()
	guard := link.GossipLimiter()
	read := map[string]func(net.Conn) net.Conn{
		"dialled": guard.Dialled,
		"accepted": func(conn net.Conn) net.Conn {
			stream, ok := guard.Accepted(conn)
			if !ok {
				t.Fatal("Accepted = false, want a place")
			}
			return stream
		},
	}
	for name, limited := range read {
		out, in := net.Pipe()
		go func() {
			defer out.Close()
			out.Write(make([]byte, maxGossipStream+1)) // the end is cut off
		}()
		stream := limited(in)
		if n, err := io.Copy(io.Discard, stream); n != maxGossipStream || !errors.Is(err, errGossipStream) {
			t.Errorf("read %d bytes of a stream that was %s, %v, want %d and %v", n, name, err, maxGossipStream, errGossipStream)
		}
		if err := stream.Close(); err != nil {
			t.Errorf("Close = %v", err)
		}
	}
	guard.Close()
	if _, ok := guard.Accepted(connFrom("10.0.0.1")); ok {
		t.Error("Accepted after Close = true, want false")
	}
}
