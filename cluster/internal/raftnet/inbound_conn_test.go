package raftnet

import (
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// FuzzMuxConn checks that a node survives arbitrary input and stops serving the connection at EOF.
func FuzzMuxConn(f *testing.F) {
	address := wire.ReplicaRoute{Group: 1, Directory: replica.DirectoryID{2}, To: 2, From: 1}
	start := wire.AppendHello(nil, wire.Hello{Kind: wire.ConnAppends, Node: "a", Directory: replica.DirectoryID{1}, Target: "b"})
	for kind := wire.MessageAppend; kind <= wire.MessageSnapshot; kind++ {
		m := wire.Message{Kind: kind, Term: 3, Index: 4, LogTerm: 2}
		whole := binary.AppendUvarint(wire.AppendAddress(wire.BeginFrame(start, wire.FrameMessage), address), 1)
		f.Add(wire.EndFrame(wire.AppendMessage(whole, &m), len(start)))
	}
	first := binary.AppendUvarint(binary.AppendUvarint(wire.AppendAddress(wire.BeginFrame(start, wire.FrameFirst), address), 1), 5)
	first = wire.EndFrame(append(first, "abc"...), len(start))
	more := binary.AppendUvarint(wire.AppendAddress(wire.BeginFrame(first, wire.FrameMore), address), 1)
	f.Add(wire.EndFrame(append(more, "de"...), len(first)))
	f.Add(wire.AppendHello(nil, wire.Hello{Kind: wire.ConnRequests, Node: "a", Directory: replica.DirectoryID{1}, Target: "b"}))
	f.Add(wire.AppendHello(nil, wire.Hello{Kind: wire.ConnSnapshot, Node: "a", Directory: replica.DirectoryID{1}, Target: "b"}))
	f.Fuzz(func(t *testing.T, data []byte) {
		synctest.Test(t, func(t *testing.T) {
			pair := newMuxPair(t)
			defer pair.close()
			b := newFakeReplica(t, pair.b, wire.ShardGroup(0), 2, raft.Follower, 5)
			stop := make(chan struct{})
			go func() {
				for {
					select {
					case rpc := <-b.consumer:
						rpc.Respond(nil, errors.New("no"))
					case <-stop:
						return
					}
				}
			}()
			defer close(stop)
			mine, theirs := net.Pipe()
			pair.b.Serve(theirs)
			mine.SetDeadline(time.Now().Add(time.Second))
			go io.Copy(io.Discard, mine)
			mine.Write(data)
			mine.Close()
			synctest.Wait()
		})
	})
}

// Unexpected frames close the connection.
func TestMuxProtocolErrors(t *testing.T) {
	address := wire.ReplicaRoute{Group: 1, Directory: replica.DirectoryID{2}, To: 2, From: 1}
	part := func(kind wire.FrameKind, a wire.ReplicaRoute, id, total uint64, body string) []byte {
		dst := binary.AppendUvarint(wire.AppendAddress(wire.BeginFrame(nil, kind), a), id)
		if kind == wire.FrameFirst {
			dst = binary.AppendUvarint(dst, total)
		}
		return wire.EndFrame(append(dst, body...), 0)
	}
	other := address
	other.From = 9
	tests := []struct {
		name   string
		frames [][]byte
	}{
		{"continuation of nothing", [][]byte{part(wire.FrameMore, address, 1, 0, "x")}},
		{"two beginnings", [][]byte{part(wire.FrameFirst, address, 1, 9, "x"), part(wire.FrameFirst, address, 1, 9, "x")}},
		{"more than announced", [][]byte{part(wire.FrameFirst, address, 1, 3, "x"), part(wire.FrameMore, address, 1, 0, "xxx")}},
		{"continuation of another replica", [][]byte{part(wire.FrameFirst, address, 1, 3, "x"), part(wire.FrameMore, other, 1, 0, "x")}},
		{"too many beginnings", func() (frames [][]byte) {
			for id := range wire.MaxOpenMessages + 1 {
				frames = append(frames, part(wire.FrameFirst, address, uint64(id), 3, "x"))
			}
			return frames
		}()},
		{"not a message", [][]byte{part(wire.FrameMessage, address, 1, 0, "\xff")}},
		{"a snapshot", [][]byte{part(wire.FrameMessage, address, 1, 0, string(wire.AppendMessage(nil, &wire.Message{
			Kind: wire.MessageSnapshot, Term: 9, Index: 100, LogTerm: 8,
			Snapshot: wire.SnapshotHeader{Version: 1, Configuration: []byte("configuration"), ConfigurationIndex: 50},
		})))}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pair := newMuxPair(t)
				defer pair.close()
				newFakeReplica(t, pair.b, wire.ShardGroup(0), 2, raft.Follower, 5)
				mine, theirs := net.Pipe()
				defer mine.Close()
				pair.b.Serve(theirs)
				mine.Write(wire.AppendHello(nil, wire.Hello{Kind: wire.ConnAppends, Node: "a", Directory: replica.DirectoryID{1}, Target: "b"}))
				for i, frame := range tt.frames {
					if _, err := mine.Write(frame); err != nil && i < len(tt.frames)-1 {
						t.Errorf("write of frame %d = %v", i, err)
					}
				}
				mine.SetReadDeadline(time.Now().Add(time.Second))
				if _, err := mine.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
					t.Errorf("read = %v, want io.EOF", err)
				}
			})
		})
	}
}

func TestMuxHelloTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New(Config{Node: "b", Timeout: raftlib.DefaultHeartbeatTimeout, Log: slog.New(slog.DiscardHandler)})
		defer m.Close()
		mine, theirs := net.Pipe()
		m.Serve(theirs)
		start := time.Now()
		if _, err := mine.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("read = %v, want io.EOF", err)
		}
		if took := time.Since(start); took != helloTimeout {
			t.Errorf("the connection was closed after %v, want %v", took, helloTimeout)
		}
	})
}

// The set keeps one connection of each kind per peer. Closing the set closes all connections.
func TestInboundConns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newInboundConns()
		var open atomic.Int64
		accept := func(kind wire.ConnKind) {
			near, far := net.Pipe()
			t.Cleanup(func() { far.Close() })
			a.serve(near, func(conn net.Conn) {
				a.replace(inboundLinkKey{"b", kind}, conn)
				open.Add(1)
				_, _ = conn.Read(make([]byte, 1)) // until it is closed
				open.Add(-1)
			})
			synctest.Wait()
		}
		for _, kind := range []wire.ConnKind{wire.ConnControl, wire.ConnAppends, wire.ConnControl} {
			accept(kind)
		}
		if open.Load() != 2 || len(a.conns) != 2 {
			t.Errorf("%d connections are served and %d known, want 2", open.Load(), len(a.conns))
		}
		a.close()
		a.wait()
		accept(wire.ConnControl)
		if open.Load() != 0 || len(a.conns) != 0 || len(a.newest) != 0 {
			t.Errorf("%d connections are served after the end, %d known", open.Load(), len(a.conns))
		}
	})
}
