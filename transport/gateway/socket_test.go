package gateway

import (
	"testing"

	"github.com/gorilla/websocket"
)

// The owner ends a resumed session only if the old connection closes with 1013.
func TestDroppedMessageOfSupersededConnectionIsReported(t *testing.T) {
	s := &socket{gateway: new(Gateway), closing: &closeReason{superseded: true, draining: true}}
	s.stopDraining()
	if _, ok := s.reserve(1); ok || s.closing.info.Code != websocket.CloseTryAgainLater {
		t.Errorf("reserve = %t with close code %d, want false with 1013", ok, s.closing.info.Code)
	}
}
