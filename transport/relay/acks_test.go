package relay

import (
	"testing"
	"testing/synctest"
	"time"
)

// Acknowledgements are batched and never repeated, and lagging clients are detected.
func TestFrameTracker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 2048
		p := frameAckTracker{sessions: true}
		for number := uint64(1); number <= ackFrames; number++ {
			now, later := p.advance(number, 10, true)
			if now != (number == ackFrames) || later != (number == 1) {
				t.Errorf("frame %d: acknowledge now %t, later %t", number, now, later)
			}
		}
		if !p.shouldAck(ackFrames) || p.due != 0 {
			t.Errorf("%d frames were not acknowledged", ackFrames)
		}
		p.acked = ackFrames
		if p.shouldAck(ackFrames) {
			t.Error("frames were acknowledged twice")
		}
		if now, _ := p.probe(); !now {
			t.Error("clients are not asked at first")
		}
		p.advance(ackFrames+1, 10, true)
		if now, later := p.probe(); now || !later {
			t.Errorf("asked again at once: %t, later: %t; want later", now, later)
		}
		time.Sleep(probePause)
		if now, _ := p.probe(); !now {
			t.Error("clients are not asked again after a while")
		}
		p.release(ackFrames + 1)
		if len(p.unconfirmed) != 0 || p.unconfirmedBytes != 0 {
			t.Errorf("%d frames of %d bytes are held when all are confirmed", len(p.unconfirmed), p.unconfirmedBytes)
		}
		if _, behind := p.behind(limit); behind {
			t.Error("a client is behind when nothing is held")
		}
		for i := range uint64(limit + 1) {
			p.advance(1000+i, 1, true)
		}
		if half, behind := p.behind(limit); !behind || half != 1000+limit/2 {
			t.Errorf("behind = %d, %t, want half of the buffered bytes", half, behind)
		}
	})
}
