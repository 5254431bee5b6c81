package gateway

import (
	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// idleQueueFrames is the capacity that an empty queue may keep.
const idleQueueFrames = 4

// sendQueue holds the frames for one client. They count against the memory budget until they are
// written and released. It is guarded by sender.mu.
type outgoing struct {
	account *membudget.Account

	frames   []frame
	bytes    int    // queued or being written
	shared   int    // the part of bytes that belongs to broadcasts
	weighed  int    // shared, as last reported to the account
	advanced bool   // frames is the tail of a possibly large array
	ping     bool   // a ping is due
	pong     []byte // reply to the client's last ping
	last     []byte // the Close frame
}

// exceeds reports whether more than maxFrames or maxBytes are queued.
func (o *outgoing) exceeds(maxFrames, maxBytes int) bool {
	return len(o.frames) > maxFrames || len(o.frames) > 1 && o.bytes > maxBytes
}

// setFrames replaces the queue and counts its slots against the memory budget, because they
// outweigh small frames. Counting in steps keeps short queues free.
func (o *outgoing) setFrames(frames []frame) {
	const step, slotBytes = 256, 64
	if change := len(frames)/step - len(o.frames)/step; change != 0 {
		o.account.AddOther(membudget.Frames, int64(change*step*slotBytes))
	}
	o.frames = frames
}

func (o *outgoing) waits() bool {
	return len(o.frames) > 0 || o.ping || o.pong != nil || o.last != nil
}

func (o *outgoing) answer(ping string) { o.pong = encodeFrame(websocket.PongMessage, []byte(ping)) }

func (o *outgoing) push(f frame) {
	o.setFrames(append(o.frames, f))
	o.hold(f)
}

// next appends the frames for one write to batch: first pong and ping, then data, and finally the
// Close frame.
func (o *outgoing) next(batch []frame) (next []frame, bytes int, last bool) {
	own := func(control []byte) {
		f := frame{bytes: control}
		o.hold(f)
		batch = append(batch, f)
		bytes += len(control)
	}
	if o.pong != nil {
		own(o.pong)
		o.pong = nil
	}
	if o.ping {
		own(encodeFrame(websocket.PingMessage, nil))
		o.ping = false
	}
	n := 0
	for n < len(o.frames) && len(batch) < cap(batch)-1 && (len(batch) == 0 || bytes+len(o.frames[n].bytes) <= coalesceBytes) {
		bytes += len(o.frames[n].bytes)
		batch = append(batch, o.frames[n])
		n++
	}
	o.take(n)
	if len(o.frames) == 0 && o.last != nil {
		own(o.last)
		o.last = nil
		last = true
	}
	return batch, bytes, last
}

// dequeue removes the first n frames without releasing them.
func (o *outgoing) take(n int) {
	clear(o.frames[:n])
	switch {
	case n < len(o.frames):
		o.setFrames(o.frames[n:])
		o.advanced = true
	case o.advanced || cap(o.frames) > idleQueueFrames:
		o.setFrames(nil)
		o.advanced = false
	default:
		o.setFrames(o.frames[:0])
	}
}

// drop discards the queued frames, except the Close frame.
func (o *outgoing) drop() {
	o.letGo(o.frames)
	o.setFrames(nil)
}

// charge counts a frame against the memory budget.
func (o *outgoing) hold(f frame) {
	o.bytes += len(f.bytes)
	if f.all == nil {
		o.account.AddOther(membudget.Frames, int64(len(f.bytes)))
		return
	}
	f.all.waiting.Add(1)
	o.shared += len(f.bytes)
	o.weigh()
}

// release undoes charge.
func (o *outgoing) letGo(frames []frame) {
	own := 0
	for _, f := range frames {
		o.bytes -= len(f.bytes)
		if f.all == nil {
			own += len(f.bytes)
			continue
		}
		f.all.letGo()
		o.shared -= len(f.bytes)
	}
	if own > 0 {
		o.account.AddOther(membudget.Frames, -int64(own))
	}
	o.weigh()
	clear(frames)
}

// shareStep is the granularity of reportShare. Most broadcasts are written too soon to be worth
// reporting.
const weighStep = 16 << 10

// reportShare tells the account how many broadcast bytes are queued.
func (o *outgoing) weigh() {
	if change := o.shared - o.weighed; change >= weighStep || change <= -weighStep || o.shared == 0 && change != 0 {
		o.account.Share(int64(change))
		o.weighed = o.shared
	}
}
