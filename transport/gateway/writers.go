package gateway

import (
	"io"
	"sync"
)

// Limits for coalescing frames into one write.
const (
	coalesceFrames = 16
	coalesceBytes  = 32 << 10
)

// writerPool holds the resources that all senders share.
type writerPool struct {
	running *sync.WaitGroup
	wrote   func(frames, bytes int) // metrics hook
	buffers sync.Pool               // *[]byte of coalesceBytes
}

func newWriterPool(running *sync.WaitGroup, wrote func(frames, bytes int)) *writerPool {
	return &writerPool{
		running: running, wrote: wrote,
		buffers: sync.Pool{New: func() any { b := make([]byte, 0, coalesceBytes); return &b }},
	}
}

// write coalesces small frames to save system calls.
func (w *writerPool) write(conn io.Writer, frames []frame) error {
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
