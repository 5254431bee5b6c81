package gateway

// window tracks a socket's unacknowledged messages. The zero value is ready to use.
type window struct {
	sizes []int         // of the messages acked+1, acked+2, ...
	acked uint64        // number of the last acknowledged message
	bytes int           // sum of sizes
	room  chan struct{} // non-nil while the reader waits
}

// wait returns a channel that wake closes.
func (w *window) wait() <-chan struct{} {
	w.room = make(chan struct{})
	return w.room
}

func (w *window) wake() {
	if w.room != nil {
		close(w.room)
		w.room = nil
	}
}

// full reports whether a message must wait. An empty window admits a message of any size.
func (w *window) full(size, maxMessages, maxBytes int) bool {
	return len(w.sizes) >= maxMessages || (len(w.sizes) > 0 && w.bytes+size > maxBytes)
}

// add appends a message and returns its sequence number.
func (w *window) add(size int) uint64 {
	w.sizes = append(w.sizes, size)
	w.bytes += size
	return w.last()
}

// last returns the sequence number of the newest message.
func (w *window) last() uint64 { return w.acked + uint64(len(w.sizes)) }

// ack removes the messages up to number and returns their size. It ignores numbers outside the
// window.
func (w *window) ack(number uint64) (freed int) {
	if number <= w.acked || number > w.acked+uint64(len(w.sizes)) {
		return 0
	}
	n := int(number - w.acked)
	for _, size := range w.sizes[:n] {
		freed += size
	}
	w.bytes -= freed
	w.acked = number
	if n == len(w.sizes) {
		w.sizes = nil
		return freed
	}
	w.sizes = w.sizes[:copy(w.sizes, w.sizes[n:])]
	return freed
}
