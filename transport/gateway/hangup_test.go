package gateway

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// The connection closes after both Close frames, in either order, or on timeout.
func TestHangup(t *testing.T) {
	const limit = time.Second
	for name, tt := range map[string]struct {
		steps []func(h *hangup)
		want  time.Duration
	}{
		"both, the peer first":  {[]func(h *hangup){(*hangup).peerClosed, (*hangup).closeSent}, 0},
		"both, this side first": {[]func(h *hangup){(*hangup).closeSent, (*hangup).peerClosed}, 0},
		"the peer alone":        {[]func(h *hangup){(*hangup).peerClosed}, limit},
		"this side alone":       {[]func(h *hangup){(*hangup).closeSent}, limit},
		"memory is short":       {[]func(h *hangup){func(h *hangup) { h.within(limit / 2) }}, limit / 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				near, far := net.Pipe()
				h := hangup{conn: near}
				began := time.Now()
				h.begin(limit, func() bool { return false })
				for _, step := range tt.steps {
					step(&h)
				}
				if _, err := far.Read(make([]byte, 1)); err == nil {
					t.Error("read of a silent connection = nil")
				}
				if took := time.Since(began); took != tt.want {
					t.Errorf("closed after %v, want %v", took, tt.want)
				}
				h.finish()
			})
		})
	}
}
