package gateway

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

const (
	// scratchBytes is the size of the pooled buffer for small messages. It is not counted against
	// the memory budget.
	scratchBytes = 4096
	// maxPartSize is the largest step by which a message buffer grows.
	maxPartSize = 256 << 10
	// minProgressBytes is how much of an unfinished message must arrive per ping interval.
	minProgressBytes = maxPartSize
)

// messageBuffers reads client messages into memory.
type messageBuffers struct {
	ctx      context.Context // cancels waits for memory
	maxBytes int
	scratch  sync.Pool // *[]byte of scratchBytes
}

func newMessageBuffers(ctx context.Context, maxBytes int) *messageBuffers {
	return &messageBuffers{ctx: ctx, maxBytes: maxBytes, scratch: sync.Pool{New: func() any { b := make([]byte, scratchBytes); return &b }}}
}

// read returns the whole message. On success its size stays charged to account.
func (a *messageBuffers) read(r io.Reader, account *membudget.Account, p *liveness) ([]byte, error) {
	p.messageProgressed()
	defer p.messageDone()
	scratch, _ := a.scratch.Get().(*[]byte)
	n, err := io.ReadFull(r, *scratch)
	data := slices.Clone((*scratch)[:n])
	a.scratch.Put(scratch)
	switch {
	case n > a.maxBytes:
		return nil, problem.ErrMessageTooLarge
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		account.Add(int64(n))
		return data, nil
	case err != nil:
		return nil, err
	}
	return a.readParts(r, data, account, p)
}

// readParts reads the rest of a large message. It at most doubles the buffer in each step, so a
// client cannot claim memory by merely announcing a length.
func (a *messageBuffers) readParts(r io.Reader, first []byte, account *membudget.Account, p *liveness) ([]byte, error) {
	parts := [][]byte{first}
	size := len(first)
	seen := 0 // size at the last progress report
	counted := int64(size)
	account.Add(counted)
	defer func() { account.Add(-counted) }()
	for {
		account.Wait(a.ctx)
		part := make([]byte, min(size, maxPartSize, a.maxBytes-size+1))
		account.Add(int64(len(part)))
		counted += int64(len(part))
		n, err := io.ReadFull(r, part)
		parts = append(parts, part[:n])
		size += n
		switch {
		case size > a.maxBytes:
			return nil, problem.ErrMessageTooLarge
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			account.Add(int64(size))
			return slices.Concat(parts...), nil
		case err != nil:
			return nil, err
		}
		if size-seen >= minProgressBytes {
			seen = size
			p.messageProgressed()
		}
	}
}
