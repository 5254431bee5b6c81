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
	// scratchBytes is the size up to which a message is read without growing a buffer.
	// So much a connection may have without being counted.
	scratchBytes = 4096
	// maxPartSize is by how much a message that comes in grows at a time.
	maxPartSize = 256 << 10
	// leastArrival is how much of a message has to come between two pings, unless it
	// comes to its end.
	leastArrival = maxPartSize
)

// arrivals reads the messages of all clients into memory, no more than they have sent.
type arrivals struct {
	ctx     context.Context // ends waits for memory
	most    int             // bytes of a message
	scratch sync.Pool       // *[]byte of scratchBytes
}

func newArrivals(ctx context.Context, most int) *arrivals {
	return &arrivals{ctx: ctx, most: most, scratch: sync.Pool{New: func() any { b := make([]byte, scratchBytes); return &b }}}
}

// read reads r to its end into memory of its own, no more than the bound. The client's
// account has what has come, and keeps it when the message is whole.
func (a *arrivals) read(r io.Reader, account *membudget.Account, p *pulse) ([]byte, error) {
	p.moves()
	defer p.ends()
	scratch, _ := a.scratch.Get().(*[]byte)
	n, err := io.ReadFull(r, *scratch)
	data := slices.Clone((*scratch)[:n])
	a.scratch.Put(scratch)
	switch {
	case n > a.most:
		return nil, problem.ErrMessageTooLarge
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		account.Add(int64(n))
		return data, nil
	case err != nil:
		return nil, err
	}
	return a.readParts(r, data, account, p)
}

// readParts reads the rest of a message in parts, each no larger than what has come
// before it: nobody gets memory for what it only announces.
func (a *arrivals) readParts(r io.Reader, first []byte, account *membudget.Account, p *pulse) ([]byte, error) {
	parts := [][]byte{first}
	size := len(first)
	seen := 0 // of size, when p last heard of it
	counted := int64(size)
	account.Add(counted)
	defer func() { account.Add(-counted) }()
	for {
		account.Wait(a.ctx)
		part := make([]byte, min(size, maxPartSize, a.most-size+1))
		account.Add(int64(len(part)))
		counted += int64(len(part))
		n, err := io.ReadFull(r, part)
		parts = append(parts, part[:n])
		size += n
		switch {
		case size > a.most:
			return nil, problem.ErrMessageTooLarge
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			account.Add(int64(size))
			return slices.Concat(parts...), nil
		case err != nil:
			return nil, err
		}
		if size-seen >= leastArrival {
			seen = size
			p.moves()
		}
	}
}
