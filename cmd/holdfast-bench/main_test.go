package main

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The benchmark starts its own executable as a baseline server, so the test binary must act as one.
func TestMain(m *testing.M) {
	if len(os.Args) == 2 && (os.Args[1] == roleEmpty || os.Args[1] == roleFanOut || os.Args[1] == roleRooms) {
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		defer stop()
		if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

// A very short run completes and fills the table.
func TestMeasure(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	var out bytes.Buffer
	err := run(t.Context(), []string{
		"-dir", t.TempDir(), "-rounds", "1", "-slice", "20ms", "-clients", "4", "-sockets", "10", "-objects", "50",
	}, &out)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"1000 objects", "1 object", "fdatasync", "10 sockets",
		"bytes per active idle object", "bytes per evicted object", "bytes per idle socket",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the table lacks %q:\n%s", want, &out)
		}
	}
}

// An httpLoad counts successful responses. It fails on any other status, except for a limited number
// of 503 and 504 responses.
func TestLoad(t *testing.T) {
	responded := 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/bad" {
			http.Error(w, "no", http.StatusServiceUnavailable)
			return
		}
		responded++
		w.Write([]byte(strings.Repeat("x", responded)))
	}))
	defer server.Close()
	address := server.Listener.Addr().String()

	good := httpLoad{addresses: []string{address}, clients: 1, path: func(int, int) string { return "/good" }}
	result, err := good.run(t.Context(), 20*time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	if len(result.latencies) == 0 || len(result.latencies) != responded || result.rate <= 0 {
		t.Errorf("%d latencies at %v/s, want %d", len(result.latencies), result.rate, responded)
	}
	bad := httpLoad{addresses: []string{address}, clients: 1, path: func(int, int) string { return "/bad" }}
	if _, err := bad.run(t.Context(), time.Minute); err == nil || !strings.Contains(err.Error(), "503") {
		t.Errorf("load that is rejected = %v, want an error with the status", err)
	}
	bad.unavailable = 3
	if _, err := bad.run(t.Context(), time.Minute); err == nil {
		t.Error("the load succeeded with more 503 responses than it tolerates")
	}
	bad.unavailable = 1 << 30
	if result, err := bad.run(t.Context(), 20*time.Millisecond); err != nil || result.unavailable == 0 || len(result.latencies) != 0 {
		t.Errorf("load that may be rejected: %d rejected, %d done, %v", result.unavailable, len(result.latencies), err)
	}
}

func TestMedian(t *testing.T) {
	for _, test := range []struct {
		values []float64
		want   float64
	}{{nil, 0}, {[]float64{3}, 3}, {[]float64{9, 1, 5}, 5}} {
		if got := median(test.values); got != test.want {
			t.Errorf("median(%v) = %v, want %v", test.values, got, test.want)
		}
	}
}

func TestMedianInterval(t *testing.T) {
	for n, want := range map[int][2]float64{0: {}, 5: {}, 6: {1, 6}, 20: {6, 15}, 30: {10, 21}} {
		var values []float64
		for i := range n {
			values = append(values, float64(n-i))
		}
		if low, high, ok := medianInterval(values); [2]float64{low, high} != want || ok != (n > 5) {
			t.Errorf("medianInterval of 1 to %d = %v, %v, %t, want %v", n, low, high, ok, want)
		}
	}
}
