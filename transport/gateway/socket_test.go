package gateway

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// The connection closes after both Close frames, in either order, or on timeout.
func TestCloseHandshake(t *testing.T) {
	const limit = time.Second
	for name, tt := range map[string]struct {
		steps []func(h *closeHandshake)
		want  time.Duration
	}{
		"both, the peer first":  {[]func(h *closeHandshake){(*closeHandshake).peerClosed, (*closeHandshake).closeSent}, 0},
		"both, this side first": {[]func(h *closeHandshake){(*closeHandshake).closeSent, (*closeHandshake).peerClosed}, 0},
		"the peer alone":        {[]func(h *closeHandshake){(*closeHandshake).peerClosed}, limit},
		"this side alone":       {[]func(h *closeHandshake){(*closeHandshake).closeSent}, limit},
		"memory is short":       {[]func(h *closeHandshake){func(h *closeHandshake) { h.closeWithin(limit / 2) }}, limit / 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				near, far := net.Pipe()
				h := closeHandshake{conn: near}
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
