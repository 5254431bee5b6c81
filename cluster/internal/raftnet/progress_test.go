package raftnet

import (
	"testing"
	"testing/synctest"
	"time"
)

// Responses from older terms are ignored, and a heartbeat does not advance the match index.
func TestProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p progressTracker
		start := time.Now()
		p.record("a", 3, 10)
		p.record("a", 3, 0)
		if matched, heard := p.get("a", 3); matched != 10 || !heard.Equal(start) {
			t.Errorf("get = %d, %v, want 10 now", matched, heard)
		}
		time.Sleep(time.Second)
		p.record("a", 2, 90)
		if matched, heard := p.get("a", 3); matched != 10 || !heard.Equal(start) {
			t.Errorf("get after an answer of an older term = %d, %v, want 10 at the start", matched, heard)
		}
		p.record("a", 4, 5)
		if matched, _ := p.get("a", 4); matched != 5 {
			t.Errorf("get in a new term = %d, want 5", matched)
		}
		if matched, heard := p.get("a", 3); matched != 0 || !heard.IsZero() {
			t.Errorf("get of a term that is over = %d, %v, want nothing", matched, heard)
		}
	})
}
