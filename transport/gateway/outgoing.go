package gateway

import (
	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// idleQueueFrames is the capacity that an empty queue may keep.
const idleQueueFrames = 4

// outgoing is what waits to be written to one client, and what of it the ledger knows. It
// is guarded by sender.mu; what it has given to the writer counts until letGo.
type outgoing struct {
	account *membudget.Account // of the socket

	frames   []frame
	bytes    int    // of frames and of what the writer has in hand
	shared   int    // those of them that are of broadcasts
	weighed  int    // of shared, as the account has it
	advanced bool   // frames is the tail of a possibly large array
	ping     bool   // a ping is due
	pong     []byte // the frame that answers the peer's last ping
	last     []byte // our Close frame, behind all others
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

// waits reports whether there is anything to write.
func (o *outgoing) waits() bool {
	return len(o.frames) > 0 || o.ping || o.pong != nil || o.last != nil
}

// answer has the peer's last ping answered.
func (o *outgoing) answer(ping string) { o.pong = encodeFrame(websocket.PongMessage, []byte(ping)) }

// push adds a frame.
func (o *outgoing) push(f frame) {
	o.setFrames(append(o.frames, f))
	o.hold(f)
}

// next returns the frames for the next write: a pong and a ping before all others, our
// Close frame after all others. They take the place of those in batch, which have left.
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

// take removes the first n frames from the queue. They stay on the account.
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

// drop lets go all frames that the writer does not have in hand, but for our Close frame.
func (o *outgoing) drop() {
	o.letGo(o.frames)
	o.setFrames(nil)
}

// hold puts a frame on the account.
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

// letGo takes frames off the account.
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

// weighStep is how much a socket's share of broadcasts may change unnoticed. Most of
// them are gone before the ledger could ask.
const weighStep = 16 << 10

// weigh tells the account of the broadcasts that wait for the socket.
func (o *outgoing) weigh() {
	if change := o.shared - o.weighed; change >= weighStep || change <= -weighStep || o.shared == 0 && change != 0 {
		o.account.Share(int64(change))
		o.weighed = o.shared
	}
}
