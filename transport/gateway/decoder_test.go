package gateway

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/gobwas/ws"
	"github.com/gorilla/websocket"
)

// clientFrame returns a masked frame with the given first byte.
func clientFrame(first byte, data string) []byte {
	frame := encodeFrame(0, []byte(data))
	header := frame[:len(frame)-len(data)]
	header[0], header[1] = first, header[1]|0x80
	mask, payload := [4]byte{1, 2, 3, 4}, []byte(data)
	for i := range payload {
		payload[i] ^= mask[i%len(mask)]
	}
	return slices.Concat(header, mask[:], payload)
}

// recordedStream is a clientStream that logs what has been decoded.
type recordedStream struct {
	in  io.Reader
	log []string
}

func (s *recordedStream) Read(p []byte) (int, error) {
	n, err := s.in.Read(p)
	if err != nil {
		err = errHungUp
	}
	return n, err
}

func (s *recordedStream) note(format string, a ...any) {
	s.log = append(s.log, fmt.Sprintf(format, a...))
}

func (s *recordedStream) pinged(payload []byte)              { s.note("ping %s", payload) }
func (s *recordedStream) ponged(payload []byte)              { s.note("pong %s", payload) }
func (s *recordedStream) peerClosed(code int, reason string) { s.note("close %d %s", code, reason) }

// decodeAll returns what a decoder finds in the input, and the error that ends it.
func decodeAll(in io.Reader) ([]string, error) {
	s, d := &recordedStream{in: in}, newFrameDecoder()
	d.reset(s)
	for {
		kind, isMessage, err := d.next()
		if isMessage {
			var data []byte
			if data, err = io.ReadAll(d); err == nil {
				s.note("%d %s", kind, data)
			}
		}
		if err != nil {
			return s.log, err
		}
	}
}

// decodeWithGorilla is decodeAll with an independent implementation.
func decodeWithGorilla(t *testing.T, in []byte) ([]string, error) {
	t.Helper()
	var s recordedStream
	conn, _ := newGorillaServer(t, in)
	conn.SetPingHandler(func(payload string) error { s.pinged([]byte(payload)); return nil })
	conn.SetPongHandler(func(payload string) error { s.ponged([]byte(payload)); return nil })
	conn.SetCloseHandler(func(code int, reason string) error { s.peerClosed(code, reason); return nil })
	for {
		kind, data, err := conn.ReadMessage()
		if err != nil {
			return s.log, err
		}
		s.note("%d %s", kind, data)
	}
}

// The decoder agrees with gorilla/websocket, however the input is split.
func FuzzFrameDecoder(f *testing.F) {
	f.Add(slices.Concat(clientFrame(0x81, "text"), clientFrame(0x82, ""), clientFrame(0x89, ""), clientFrame(0x88, "\x03\xe8bye")))
	f.Add(slices.Concat(clientFrame(0x01, "in "), clientFrame(0x89, "ping"), clientFrame(0x00, ""), clientFrame(0x80, "parts")))
	f.Add(slices.Concat(clientFrame(0x02, "unfinished"), clientFrame(0x8a, "pong"), clientFrame(0x88, "")))
	f.Add(slices.Concat(clientFrame(0x82, strings.Repeat("x", readBufferBytes)), clientFrame(0x81, "truncated")[:9]))
	f.Add(clientFrame(0x88, "\x03"))
	f.Fuzz(func(t *testing.T, in []byte) {
		got, err := decodeAll(bytes.NewReader(in))
		if split, splitErr := decodeAll(iotest.OneByteReader(bytes.NewReader(in))); !slices.Equal(split, got) || !errors.Is(splitErr, err) {
			t.Fatalf("decoded %q, %v, but byte by byte %q, %v", got, err, split, splitErr)
		}
		want, end := decodeWithGorilla(t, in)
		switch {
		case errors.Is(err, ws.ProtocolError("bad close payload")) && websocket.IsCloseError(end, websocket.CloseNoStatusReceived):
			want = want[:len(want)-1] // gorilla accepts half a status code
		case strings.Contains(end.Error(), "len > 125"), strings.Contains(end.Error(), "bad close code 1014"):
			got = got[:min(len(got), len(want))] // gorilla rejects a short length in a long field, and a registered code
		}
		if !slices.Equal(got, want) {
			t.Errorf("decoded %q, %v, want %q, %v", got, err, want, end)
		}
	})
}

func TestFrameDecoderReportsViolations(t *testing.T) {
	for name, in := range map[string][]byte{
		"unmasked":                encodeFrame(websocket.TextMessage, []byte("x")),
		"reserved bit":            clientFrame(0xc1, "x"),
		"reserved opcode":         clientFrame(0x8b, ""),
		"long ping":               clientFrame(0x89, strings.Repeat("x", 126)),
		"fragmented ping":         clientFrame(0x09, ""),
		"continuation of nothing": clientFrame(0x80, "x"),
		"missing continuation":    slices.Concat(clientFrame(0x01, "x"), clientFrame(0x81, "y")),
		"negative length":         {0x82, 0xff, 0x80, 0, 0, 0, 0, 0, 0, 0, 1, 2, 3, 4},
		"half a close code":       clientFrame(0x88, "\x03"),
		"close code 1005":         clientFrame(0x88, "\x03\xed"),
		"close reason":            clientFrame(0x88, "\x03\xe8\xff"),
	} {
		got, err := decodeAll(bytes.NewReader(in))
		if _, ok := errors.AsType[ws.ProtocolError](err); !ok || len(got) > 0 {
			t.Errorf("%s: decoded %q, %v, want only a protocol error", name, got, err)
		}
	}
}

func TestFrameDecoderSkipsRestOfMessage(t *testing.T) {
	in := slices.Concat(clientFrame(0x01, "first"), clientFrame(0x89, "a"), clientFrame(0x80, "part"), clientFrame(0x8a, "b"))
	s, d := &recordedStream{in: bytes.NewReader(in)}, newFrameDecoder()
	d.reset(s)
	_, _, first := d.next()
	_, read := d.Read(make([]byte, 2))
	skipped := d.skip()
	_, _, second := d.next()
	if err := errors.Join(first, read, skipped, second); err != nil || !slices.Equal(s.log, []string{"ping a", "pong b"}) {
		t.Errorf("decoded %q, %v, want both control frames", s.log, err)
	}
}
