//go:build unix

package forward

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// forwardBenchCallers is the number of clients in the concurrent case of BenchmarkForward.
const forwardBenchCallers = 32

// BenchmarkForward measures a small POST that one node forwards to another over TLS on loopback. It
// includes the work of both nodes, but not the client's connection. The cpu-µs/op metric is the CPU
// time of the process, so it is meaningful even on a busy machine.
func BenchmarkForward(b *testing.B) {
	for _, callers := range []int{1, forwardBenchCallers} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) {
			call := newForwardBench(b)
			turns := make(chan struct{})
			var wg sync.WaitGroup
			for range callers {
				wg.Go(func() {
					for range turns {
						call()
					}
				})
			}
			b.ReportAllocs()
			before := processorTime(b)
			for b.Loop() {
				turns <- struct{}{}
			}
			close(turns)
			wg.Wait()
			b.ReportMetric(float64((processorTime(b)-before).Nanoseconds())/float64(b.N)/1e3, "cpu-µs/op")
		})
	}
}

// newForwardBench returns a function that forwards one call.
func newForwardBench(b *testing.B) func() {
	b.Helper()
	key, err := link.NewCredentials(bytes.Repeat([]byte{1}, link.MinClusterKeyBytes))
	if err != nil {
		b.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	ids := record.NewIDSource([]byte("secret"), "C")
	id, err := ids.Named("x")
	if err != nil {
		b.Fatal(err)
	}
	owner := &funcLocal{ids, func(w http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			return err
		}
		w.Header().Set("Content-Type", "application/json")
		_, err := io.WriteString(w, `{"value":42}`)
		return err
	}}
	server, peerLink := NewServer(ServerConfig{Local: owner, Log: log}), link.New(key, nil, log)
	peerLink.Handle(link.ProtocolRequests, server.Accept)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() { _ = peerLink.Serve(listener) })
	peers := NewClient(func(ctx context.Context, _ string) (net.Conn, error) {
		return peerLink.Dial(ctx, listener.Addr().String(), link.ProtocolRequests)
	}, nil)
	b.Cleanup(func() {
		peers.Close()
		if err := server.Shutdown(context.Background()); err != nil {
			b.Error(err)
		}
		if err := peerLink.Close(); err != nil {
			b.Error(err)
		}
		wg.Wait()
	})
	owners := &fixedResolver{owner: link.ShardOwner{Node: "b"}, ok: true, changed: make(chan struct{})}
	router := NewRouter(Config{Local: &funcLocal{ids: ids}, Resolver: owners, Client: peers})
	const body = `{"by":1,"reason":"a benchmark"}`
	plain := httptest.NewRequest("POST", "/increment?x=1", nil)
	plain.Header.Set("Content-Type", "application/json")
	plain.Header.Set("User-Agent", "bench/1.0")
	plain.Header.Set("Accept-Encoding", "gzip")
	return func() {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		r := plain.WithContext(ctx)
		r.Body, r.ContentLength = io.NopCloser(strings.NewReader(body)), int64(len(body))
		w := &countingWriter{header: make(http.Header)}
		if err := router.Dispatch(w, r, record.Target{Class: "C", ID: id, Name: "x"},
			actor.SocketID{}); err != nil || w.bytes != len(`{"value":42}`) {
			b.Errorf("forwarded call = %v with %d bytes", err, w.bytes)
		}
	}
}

// countingWriter records only the length of a response.
type countingWriter struct {
	header http.Header
	bytes  int
}

func (w *countingWriter) Header() http.Header { return w.header }

func (w *countingWriter) WriteHeader(int) {}

func (w *countingWriter) Write(p []byte) (int, error) {
	w.bytes += len(p)
	return len(p), nil
}

// processorTime returns the CPU time of the process.
func processorTime(b *testing.B) time.Duration {
	b.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
