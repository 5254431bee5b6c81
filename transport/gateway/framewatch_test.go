package gateway

import (
	"fmt"
	"strings"
	"testing"
)

// The result must not depend on how the input is split.
func FuzzFrameScanner(f *testing.F) {
	f.Add(append(clientFrame(0x81, strings.Repeat("x", 200)), clientFrame(0x88, "\x03")...), uint8(3))
	f.Add(append([]byte{0x81, 1, 'x'}, 0x88, 0x81, 1, 2, 3, 4, 5), uint8(1))
	f.Fuzz(func(t *testing.T, data []byte, size uint8) {
		var whole, pieces frameScanner
		whole.scan(data)
		for rest := data; len(rest) > 0; {
			n := min(len(rest), int(size)+1)
			pieces.scan(rest[:n])
			rest = rest[n:]
		}
		if whole != pieces {
			t.Errorf("%s, in pieces %s", fmt.Sprintf("%+v", whole), fmt.Sprintf("%+v", pieces))
		}
	})
}

func clientFrame(first byte, data string) []byte {
	return append([]byte{first, 0x80 | byte(len(data)), 0, 0, 0, 0}, data...)
}
