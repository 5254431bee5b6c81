package gateway

import (
	"testing"

	"github.com/gorilla/websocket"
)

// A superseded connection that drops a message must report close code 1013, because only that code
// makes the owner end the resumed session.
func TestDroppedMessageOfSupersededConnectionIsReported(t *testing.T) {
	s := &socket{gateway: new(Gateway), closing: &closeReason{superseded: true, draining: true}}
	s.stopDraining()
	if ok := s.reserve(1, 1); ok || s.closing.info.Code != websocket.CloseTryAgainLater {
		t.Errorf("reserve = %t with close code %d, want false with 1013", ok, s.closing.info.Code)
	}
}
