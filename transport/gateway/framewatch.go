package gateway

import (
	"encoding/binary"

	"github.com/gorilla/websocket"
)

// frameScanner detects a Close frame with a one-byte payload. That violates RFC 6455, but gorilla
// reports it as a valid close without a status.
type frameScanner struct {
	header [10]byte // of the next frame, without the mask
	have   int      // valid bytes in header
	skip   uint64   // bytes until the next header

	halfStatus bool // a Close frame had a body of one byte
}

func (f *frameScanner) scan(p []byte) {
	for len(p) > 0 {
		if f.skip > 0 {
			n := min(f.skip, uint64(len(p)))
			f.skip -= n
			p = p[n:]
			continue
		}
		f.header[f.have] = p[0]
		f.have++
		p = p[1:]
		if length, ok := f.length(); ok {
			f.halfStatus = f.halfStatus || f.header[0]&0xf == websocket.CloseMessage && length == 1
			f.skip, f.have = length, 0
			if f.header[1]&maskBit != 0 {
				f.skip += maskBytes
			}
		}
	}
}

// Mask of a client's frame, RFC 6455 5.2.
const (
	maskBit   = 0x80
	maskBytes = 4
)

// length returns the payload length once the header is complete.
func (f *frameScanner) length() (n uint64, ok bool) {
	if f.have < 2 {
		return 0, false
	}
	switch short := f.header[1] &^ maskBit; short {
	case 126:
		return uint64(binary.BigEndian.Uint16(f.header[2:4])), f.have == 4
	case 127:
		return binary.BigEndian.Uint64(f.header[2:10]), f.have == 10
	default:
		return uint64(short), true
	}
}
