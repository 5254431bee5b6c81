package wire

import (
	"encoding/binary"
	"fmt"
	"io"
)

const (
	// SocketVersion is the protocol version of the socket link.
	SocketVersion = 1
	maxGateways   = 16
)

// AppendHello encodes the first message of a link: the version and the gateways' start numbers.
func AppendHello(dst []byte, starts []uint64) []byte {
	dst = append(dst, SocketVersion, byte(len(starts)))
	for _, start := range starts {
		dst = binary.BigEndian.AppendUint64(dst, start)
	}
	return dst
}

// ReadHello reads a hello and returns the start numbers.
func ReadHello(r io.Reader) ([]uint64, error) {
	var header [2]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return nil, err
	}
	if header[0] != SocketVersion || header[1] == 0 || header[1] > maxGateways {
		return nil, fmt.Errorf("%w: hello of version %d with %d gateways", ErrProtocol, header[0], header[1])
	}
	starts := make([]uint64, header[1])
	return starts, binary.Read(r, binary.BigEndian, starts)
}
