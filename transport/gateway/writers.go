package gateway

import (
	"io"
	"sync"
)

// Bounds of one write.
const (
	coalesceFrames = 16
	coalesceBytes  = 32 << 10
)

// writers is what the writers of all sockets share.
type writers struct {
	running *sync.WaitGroup         // waits for them
	wrote   func(frames, bytes int) // to one socket, in one write
	buffers sync.Pool               // *[]byte of coalesceBytes
}

func newWriters(running *sync.WaitGroup, wrote func(frames, bytes int)) *writers {
	return &writers{
		running: running, wrote: wrote,
		buffers: sync.Pool{New: func() any { b := make([]byte, 0, coalesceBytes); return &b }},
	}
}

// write writes small frames together, so that a socket that is behind costs one
// system call for many of them.
func (w *writers) write(conn io.Writer, frames []frame) error {
	if len(frames) == 1 {
		_, err := conn.Write(frames[0].bytes)
		return err
	}
	pooled, _ := w.buffers.Get().(*[]byte)
	defer w.buffers.Put(pooled)
	buf := (*pooled)[:0]
	for _, f := range frames {
		frame := f.bytes
		if len(buf)+len(frame) > cap(buf) {
			if _, err := conn.Write(buf); err != nil {
				return err
			}
			buf = buf[:0]
		}
		if len(frame) > cap(buf) {
			if _, err := conn.Write(frame); err != nil {
				return err
			}
			continue
		}
		buf = append(buf, frame...)
	}
	_, err := conn.Write(buf)
	return err
}
