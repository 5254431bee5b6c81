package netfault

import (
	"io"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// fakeDevice is an in-memory network device.
type fakeDevice struct {
	sends   chan []byte
	started time.Time

	mu       sync.Mutex      // guards the following field
	arrivals []time.Duration // arrival time of each packet, relative to the start of the test
}

func (d *fakeDevice) Read(p []byte) (int, error) {
	packet, ok := <-d.sends
	if !ok {
		return 0, io.EOF
	}
	return copy(p, packet), nil
}

func (d *fakeDevice) Write(p []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.arrivals = append(d.arrivals, time.Since(d.started))
	return len(p), nil
}

func (d *fakeDevice) Close() error { close(d.sends); return nil }

func packetTo(to netip.Addr, size int) []byte {
	packet := make([]byte, size)
	packet[0] = 4 << 4
	copy(packet[16:], to.AsSlice())
	return packet
}

// An impairment affects only its own direction.
func TestImpairments(t *testing.T) {
	const packets, size = 100, 1000
	tests := []struct {
		name        string
		impairment  Impairment
		least, most int // packets delivered
		first, last time.Duration
	}{
		{"clear", Impairment{}, packets, packets, 0, 0},
		{"cut", Impairment{Cut: true}, 0, 0, 0, 0},
		{"loss", Impairment{Loss: 0.5}, 20, 80, 0, 0},
		{"duplicates", Impairment{Duplicate: 1}, 2 * packets, 2 * packets, 0, 0},
		{"delay", Impairment{Delay: time.Second}, packets, packets, time.Second, time.Second},
		{"rate", Impairment{Rate: 10 * size}, packets, packets, time.Second / 10, 10 * time.Second},
		{"rate and delay", Impairment{Rate: 10 * size, Delay: time.Second}, packets, packets, 1100 * time.Millisecond, 11 * time.Second},
	}
	a, b := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				from := &fakeDevice{sends: make(chan []byte), started: time.Now()}
				to := &fakeDevice{sends: make(chan []byte), started: time.Now()}
				n := NewNetwork()
				n.join(a, from)
				n.join(b, to)
				n.Set(a, b, test.impairment)
				for range packets {
					from.sends <- packetTo(b, size)
				}
				to.sends <- packetTo(a, size) // the reverse direction is not impaired
				from.sends <- []byte("no packet")
				from.sends <- packetTo(netip.MustParseAddr("10.0.0.3"), size) // unknown host
				time.Sleep(time.Minute)
				synctest.Wait()
				if got := len(to.arrivals); got < test.least || got > test.most {
					t.Fatalf("%d of %d packets arrive, want %d to %d", got, packets, test.least, test.most)
				}
				if len(from.arrivals) != 1 {
					t.Errorf("%d packets arrive on the way back, want 1", len(from.arrivals))
				}
				if len(to.arrivals) > 0 {
					first, last := to.arrivals[0], to.arrivals[len(to.arrivals)-1]
					if first != test.first || last != test.last {
						t.Errorf("packets arrive from %v to %v, want from %v to %v", first, last, test.first, test.last)
					}
				}
				n.Close()
			})
		})
	}
}

// The queue holds at most maxQueued bytes, and jitter does not reorder packets.
func TestQueue(t *testing.T) {
	q := &delayQueue{}
	now := time.Unix(0, 0)
	w := Impairment{Jitter: time.Second}
	var last time.Time
	for sent := 0; ; sent += maxPacket {
		at, ok := q.arrival(w, maxPacket, now)
		if !ok {
			if sent != maxQueued {
				t.Errorf("%d bytes wait, want %d", sent, maxQueued)
			}
			return
		}
		if at.Before(last) {
			t.Fatal("a packet overtakes another")
		}
		last = at
	}
}
