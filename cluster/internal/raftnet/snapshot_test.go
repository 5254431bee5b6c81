package raftnet

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
	"github.com/holdfast-dev/holdfast/placement"
)

// A snapshot arrives intact, the sender waits for a slow restore, and errors on either side are
// reported.
func TestMuxSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := newMuxPair(t)
		defer pair.close()
		a := newFakeReplica(t, pair.a, wire.ShardGroup(0), 1, raft.Leader, 5)
		b := newFakeReplica(t, pair.b, wire.ShardGroup(0), 2, raft.Follower, 5)
		data := make([]byte, 3<<20+17)
		for i := range data {
			data[i] = byte(i * i >> 8)
		}
		done := make(chan error, 1)
		var response raft.InstallSnapshotResponse
		install := func(content []byte) {
			done <- a.InstallSnapshot(b.me.ServerID(), "", &raft.InstallSnapshotRequest{
				SnapshotVersion: 1, Term: 5, LastLogIndex: 100, LastLogTerm: 4, Configuration: []byte("conf"), ConfigurationIndex: 3,
				Size: int64(len(data)),
			}, &response, bytes.NewReader(content))
		}
		go install(data)
		rpc := b.next(t)
		got, ok := rpc.Command.(*raft.InstallSnapshotRequest)
		if !ok || got.Term != 5 || got.LastLogIndex != 100 || got.LastLogTerm != 4 || string(got.Configuration) != "conf" ||
			got.ConfigurationIndex != 3 || string(got.ID) != string(a.me.ServerID()) {
			t.Errorf("snapshot arrived as %+v", rpc.Command)
		}
		body, err := io.ReadAll(rpc.Reader)
		if err != nil || !bytes.Equal(body, data) || got.Size != int64(len(data)) {
			t.Errorf("snapshot has %d bytes, %v, want the %d that were sent", len(body), err, len(data))
		}
		time.Sleep(5 * time.Minute) // a slow restore
		rpc.Respond(&raft.InstallSnapshotResponse{Term: 5, Success: true}, nil)
		if err := <-done; err != nil || !response.Success {
			t.Errorf("InstallSnapshot = %+v, %v", response, err)
		}

		go install(data[:1000])
		rpc = b.next(t)
		if body, err := io.ReadAll(rpc.Reader); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("reading a snapshot that is too short = %d bytes, %v, want io.ErrUnexpectedEOF", len(body), err)
		}
		rpc.Respond(nil, errors.New("short read"))
		if err := <-done; err == nil {
			t.Error("InstallSnapshot of too few bytes = nil")
		}

		go install(data)
		rpc = b.next(t)
		io.Copy(io.Discard, rpc.Reader)
		rpc.Respond(nil, errors.New("disk full"))
		if err := <-done; !errors.Is(err, errRPCRejected) {
			t.Errorf("InstallSnapshot that the replica could not store = %v, want a rejection", err)
		}

		go install(data)
		rpc = b.next(t)
		a.is.Store(int64(raft.Follower))
		if err := <-done; err == nil {
			t.Error("InstallSnapshot of a replica that is no longer leader = nil")
		}
		if _, err := io.Copy(io.Discard, rpc.Reader); err == nil {
			t.Error("reading a snapshot whose sender has given up = nil")
		}
		rpc.Respond(nil, errors.New("read"))
	})
}

// A leader that has missed the response to a snapshot learns from its next attempt that the follower has it.
func TestRepeatedSnapshotSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := newMuxPair(t)
		defer pair.close()
		a := newFakeReplica(t, pair.a, wire.ShardGroup(0), 1, raft.Leader, 5)
		b := newFakeReplica(t, pair.b, wire.ShardGroup(0), 2, raft.Follower, 5)
		b.follow(a.me.ServerID())
		var response raft.InstallSnapshotResponse
		request := &raft.InstallSnapshotRequest{SnapshotVersion: 1, Term: 5, LastLogIndex: fakeApplied}
		err := a.InstallSnapshot(b.me.ServerID(), "", request, &response, bytes.NewReader(make([]byte, 1<<20)))
		if err != nil || !response.Success || response.Term != 5 {
			t.Errorf("InstallSnapshot = %+v, %v, want success without Raft's help", response, err)
		}
	})
}

// snapshotTraffic sends snapshots between fake replicas, which take a second to restore each.
type snapshotTraffic struct {
	t       *testing.T
	groups  placement.ShardID
	running sync.WaitGroup

	mu           sync.Mutex // guards the following fields
	active, peak int
}

func (s *snapshotTraffic) send(from, to *Mux, size int) {
	group := wire.ShardGroup(s.groups)
	s.groups++
	a, b := newFakeReplica(s.t, from, group, 1, raft.Leader, 5), newFakeReplica(s.t, to, group, 2, raft.Follower, 5)
	s.running.Go(func() {
		var response raft.InstallSnapshotResponse
		request := &raft.InstallSnapshotRequest{SnapshotVersion: 1, Term: 5, LastLogIndex: 100}
		if err := a.InstallSnapshot(b.me.ServerID(), "", request, &response, bytes.NewReader(make([]byte, size))); err != nil || !response.Success {
			s.t.Errorf("InstallSnapshot = %+v, %v", response, err)
		}
	})
	s.running.Go(func() {
		rpc := <-b.consumer
		s.count(1)
		if n, err := io.Copy(io.Discard, rpc.Reader); err != nil || n != int64(size) {
			s.t.Errorf("the snapshot has %d bytes, %v, want %d", n, err, size)
		}
		time.Sleep(time.Second)
		s.count(-1)
		rpc.Respond(&raft.InstallSnapshotResponse{Term: 5, Success: true}, nil)
	})
}

func (s *snapshotTraffic) count(change int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.active += change
	s.peak = max(s.peak, s.active)
}

// A node's limits hold however many peers it has. Snapshots wait for longer than snapshotIOTimeout.
func TestSnapshotLimits(t *testing.T) {
	const peers, size, bytesPerSecond = 6, 1 << 20, 128 << 10
	for name, limit := range map[string]int{"sending": maxSnapshotsSent, "receiving": maxSnapshotsReceived} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pair := newMuxPair(t)
				defer pair.close()
				pair.snapshotRate = bytesPerSecond
				limited := pair.node("limited", 3, nil)
				defer limited.Close()
				pair.snapshotRate = 0
				traffic, began := &snapshotTraffic{t: t}, time.Now()
				for i := range byte(peers) {
					peer := pair.node("peer"+strconv.Itoa(int(i)), 4+i, nil)
					defer peer.Close()
					if name == "sending" {
						traffic.send(limited, peer, size)
					} else {
						traffic.send(peer, limited, size)
					}
				}
				traffic.running.Wait()
				if traffic.peak != limit {
					t.Errorf("%d snapshots were transferred at once, want %d", traffic.peak, limit)
				}
				if took, want := time.Since(began), peers*size/bytesPerSecond*time.Second; (took - want).Abs() > want/10 {
					t.Errorf("the snapshots took %v, want about %v", took, want)
				}
			})
		})
	}
}

// A replica that shuts down does not wait for the rest of a snapshot.
func TestShutdownInterruptsSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := newMuxPair(t)
		defer pair.close()
		a := newFakeReplica(t, pair.a, wire.ShardGroup(0), 1, raft.Leader, 5)
		b := newFakeReplica(t, pair.b, wire.ShardGroup(0), 2, raft.Follower, 5)
		done := make(chan error)
		go func() {
			request := &raft.InstallSnapshotRequest{SnapshotVersion: 1, Term: 5, LastLogIndex: 100}
			done <- a.InstallSnapshot(b.me.ServerID(), "", request, new(raft.InstallSnapshotResponse), bytes.NewReader(make([]byte, 1<<20)))
		}()
		rpc := b.next(t)
		if _, err := rpc.Reader.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		b.is.Store(int64(raft.Shutdown))
		if n, err := io.Copy(io.Discard, rpc.Reader); n >= snapshotChunkBytes || !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("after the shutdown, the replica read %d bytes, %v, want less than a chunk and io.ErrUnexpectedEOF", n, err)
		}
		rpc.Respond(nil, errors.New("read"))
		if err := <-done; err == nil {
			t.Error("InstallSnapshot = nil")
		}
	})
}

// Whatever arrives, the content ends without an error only after an empty chunk, and has the size that Raft is told.
func FuzzSnapshotBody(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x02ab\x00\x00\x00\x00"))
	f.Add([]byte("\x00\x00\x00\x02ab"))
	f.Add([]byte("\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, data []byte) {
		conn, other := net.Pipe() // only takes the deadlines
		defer conn.Close()
		defer other.Close()
		body := &snapshotBody{
			ctx: t.Context(), conn: conn, r: bufio.NewReader(bytes.NewReader(data)), request: new(raft.InstallSnapshotRequest),
			state: func() raft.RaftState { return raft.Follower },
		}
		n, err := io.Copy(io.Discard, body)
		if err == nil && (n != body.request.Size || !bytes.Contains(data, make([]byte, chunkHeaderBytes))) {
			t.Errorf("%x is accepted as %d bytes, with a size of %d", data, n, body.request.Size)
		}
	})
}
