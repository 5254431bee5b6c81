package transport

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// maxTLSInput limits a client's part of the handshake. Afterwards, twice as much may arrive between
// two pieces of application data, which admits a padded KeyUpdate before a full record. The largest
// record has 18 KiB (RFC 5246 6.2.3), and a browser's handshake about 2 KiB. crypto/tls alone would
// buffer a handshake message of 256 KiB, at any time.
const maxTLSInput = 20 << 10

// Input beyond freeTLSInput, which counts as part of TLSBytes, is charged at a flat rate per byte.
// TestTLSMemoryEstimate checks that the rates cover the heap.
const (
	freeTLSInput      = 4 << 10
	handshakeByteCost = 18 // two bytes of a ClientHello can become a string
	recordByteCost    = 2
)

const (
	recordHeaderBytes = 5       // ends with the length of the payload (RFC 8446 5.1)
	tlsReadAhead      = 2 << 10 // lets one system call read a header and a small payload
)

var errTLSInput = errors.New("transport: too much TLS input without application data")

// tlsInput is the connection below crypto/tls. It limits the input that has not yielded application
// data, and charges the memory budget for the most that there has been, until the connection closes.
//
// After the handshake, a read never crosses the end of a record, so crypto/tls holds one record at a
// time. The handshake is read without that restriction: every further read can yield or wait for the
// budget, which lets a flood of handshakes pile up.
type tlsInput struct {
	*clientConn

	// crypto/tls serializes the reads, which alone use these fields.
	reader  *bufio.Reader // empty until the handshake has ended
	records recordTracker

	mu          sync.Mutex // guards the following fields
	established bool       // the handshake has ended
	closed      bool
	pending     int                // bytes read since the last progress
	cost        int                // as charged to account
	account     *membudget.Account // nil while cost is 0
}

func newTLSInput(client *clientConn) *tlsInput {
	return &tlsInput{clientConn: client, reader: bufio.NewReaderSize(client, tlsReadAhead)}
}

// Read implements net.Conn.
func (in *tlsInput) Read(p []byte) (int, error) {
	room, established := in.room()
	if room == 0 {
		return 0, errTLSInput
	}
	var source io.Reader = in.clientConn
	if established {
		source, room = in.reader, min(room, in.records.toBoundary())
	}
	n, err := source.Read(p[:min(len(p), room)])
	in.records.advance(p[:n])
	if account := in.received(n); account != nil {
		account.Wait(context.Background()) // before the handshake is parsed; see headerMemory.read
		if account.Evicted() {
			return 0, &net.OpError{Op: "read", Err: net.ErrClosed}
		}
	}
	return n, err
}

// room returns how many more bytes may arrive without progress.
func (in *tlsInput) room() (n int, established bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.established {
		return 2*maxTLSInput - in.pending, true
	}
	return maxTLSInput - in.pending, false
}

// received counts n bytes. It returns the account, if any, if they belong to the handshake.
func (in *tlsInput) received(n int) *membudget.Account {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.pending += n
	cost := (in.pending - freeTLSInput) * handshakeByteCost
	if in.established {
		cost = (in.pending - freeTLSInput) * recordByteCost
	}
	if cost > in.cost && !in.closed {
		if in.account == nil {
			in.account = in.openAccount()
		}
		in.account.Add(int64(cost - in.cost))
		in.cost = cost
	}
	if in.established {
		return nil
	}
	return in.account
}

// progressed reports that crypto/tls has ended the handshake or returned application data.
func (in *tlsInput) progressed() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.established, in.pending = true, 0
}

// Close implements net.Conn.
func (in *tlsInput) Close() error {
	err := in.clientConn.Close()
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed = true; in.account != nil {
		in.account.Close()
		in.account = nil
	}
	return err
}

// recordTracker follows the record boundaries in a TLS stream.
type recordTracker struct {
	header    [recordHeaderBytes]byte
	headerLen int // bytes so far of an incomplete header
	unread    int // bytes left of the last record with a complete header
}

// toBoundary returns the number of bytes up to the end of the current header or payload.
func (t *recordTracker) toBoundary() int {
	if t.unread > 0 {
		return t.unread
	}
	return recordHeaderBytes - t.headerLen
}

// advance consumes the next bytes of the stream.
func (t *recordTracker) advance(p []byte) {
	for len(p) > 0 {
		n := min(len(p), t.toBoundary())
		if t.unread > 0 {
			t.unread -= n
		} else if t.headerLen += copy(t.header[t.headerLen:], p); t.headerLen == recordHeaderBytes {
			t.headerLen, t.unread = 0, int(binary.BigEndian.Uint16(t.header[3:]))
		}
		p = p[n:]
	}
}
