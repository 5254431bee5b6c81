package transport

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// maxTLSInput limits a client's part of the handshake, and afterwards the input between two pieces
// of application data. The largest record has 18 KiB (RFC 5246 6.2.3), and a browser's handshake
// about 2 KiB. crypto/tls alone would buffer a handshake message of 256 KiB, at any time.
const maxTLSInput = 20 << 10

// The memory that crypto/tls allocates per byte of input. TestTLSMemoryEstimate compares these
// estimates with the heap.
const (
	// handshakeByteCost covers a parsed ClientHello, in which two bytes can become a string.
	handshakeByteCost = 18
	// recordByteCost covers the record buffer, which grows to hold more than two records.
	recordByteCost = 4
	// freeTLSInput counts as part of TLSBytes.
	freeTLSInput = 4 << 10
)

var errTLSInput = errors.New("transport: too much TLS input without application data")

// tlsInput is the connection below crypto/tls. It limits the input that crypto/tls can accumulate,
// and charges the memory budget for it. The buffers of crypto/tls never shrink, so the highest
// charge lasts until the connection closes.
type tlsInput struct {
	*clientConn

	mu          sync.Mutex // guards the following fields
	established bool       // the handshake has ended
	closed      bool
	pending     int                // bytes read since the last progress
	cost        int                // as charged to account
	account     *membudget.Account // nil while cost is 0
}

// Read implements net.Conn.
func (in *tlsInput) Read(p []byte) (int, error) {
	room := in.room()
	if room == 0 {
		return 0, errTLSInput
	}
	n, err := in.clientConn.Read(p[:min(len(p), room)])
	if account := in.received(n); account != nil {
		account.Wait(context.Background()) // before the handshake is parsed; see headerMemory.read
		if account.Evicted() {
			return 0, &net.OpError{Op: "read", Err: net.ErrClosed}
		}
	}
	return n, err
}

func (in *tlsInput) room() int {
	in.mu.Lock()
	defer in.mu.Unlock()
	return maxTLSInput - in.pending
}

// received counts n bytes. It returns the account, if any, if they belong to the handshake.
func (in *tlsInput) received(n int) *membudget.Account {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.pending += n
	byteCost := handshakeByteCost
	if in.established {
		byteCost = recordByteCost
	}
	if cost := (in.pending - freeTLSInput) * byteCost; cost > in.cost && !in.closed {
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
