package gateway

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"strconv"
	"unicode/utf8"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// readBufferBytes is the size of a decoder's buffer. Larger reads bypass the buffer.
const readBufferBytes = 512

// errCloseFrame ends the frames of a client that has sent a valid Close frame.
var errCloseFrame = errors.New("the client has sent a Close frame")

// clientStream is the source of a client's frames, and the recipient of its control frames.
type clientStream interface {
	// Read must not return io.EOF or io.ErrUnexpectedEOF, which mean the end of a message.
	io.Reader

	pinged(payload []byte)
	ponged(payload []byte)
	peerClosed(code int, reason string)
}

// frameDecoder reads a client's frames (RFC 6455 5). Between two messages its only state is its
// buffer, so a decoder with an empty buffer can be reset to serve another client. A violation of the
// protocol is reported as a ws.ProtocolError. After any error, the decoder must be reset.
type frameDecoder struct {
	client  clientStream
	in      *bufio.Reader
	frames  wsutil.Reader
	unread  bool // the current message has not been read to its end
	control [ws.MaxControlFramePayloadSize]byte
}

func newFrameDecoder() *frameDecoder {
	d := &frameDecoder{in: bufio.NewReaderSize(nil, readBufferBytes)}
	d.frames = wsutil.Reader{Source: d.in, State: ws.StateServerSide, OnIntermediate: d.handleControl}
	return d
}

// reset makes the decoder read from client, which may be nil. It must be called between two messages.
func (d *frameDecoder) reset(client clientStream) {
	d.client = client
	d.in.Reset(client)
}

// skip discards the rest of the current message, if any.
func (d *frameDecoder) skip() error {
	if !d.unread {
		return nil
	}
	d.unread = false
	return asProtocolError(d.frames.Discard())
}

// next reads a control frame and passes it to the client, or begins a message. In that case it
// returns true, and the caller must read the message to its end or call skip.
func (d *frameDecoder) next() (kind actor.MessageKind, isMessage bool, err error) {
	header, err := d.frames.NextFrame()
	if err != nil {
		return 0, false, asProtocolError(err)
	}
	if header.OpCode.IsControl() {
		return 0, false, d.handleControl(header, &d.frames)
	}
	d.unread = true
	return actor.MessageKind(header.OpCode), true, nil
}

// Read reads the current message, and handles the control frames between its fragments.
func (d *frameDecoder) Read(p []byte) (int, error) {
	if !d.unread {
		return 0, io.EOF
	}
	n, err := d.frames.Read(p)
	if err == nil {
		return n, nil
	}
	if errors.Is(err, io.EOF) {
		d.unread = false
		return n, io.EOF
	}
	return n, asProtocolError(err)
}

func (d *frameDecoder) handleControl(header ws.Header, body io.Reader) error {
	payload := d.control[:header.Length] // the header check has limited the length
	if _, err := io.ReadFull(body, payload); err != nil {
		return err
	}
	switch header.OpCode { //nolint:exhaustive // the header check has rejected the other control frames
	case ws.OpPing:
		d.client.pinged(payload)
	case ws.OpPong:
		d.client.ponged(payload)
	case ws.OpClose:
		code, reason, err := decodeClose(payload)
		if err != nil {
			return err
		}
		d.client.peerClosed(code, reason)
		return errCloseFrame
	}
	return nil
}

// asProtocolError converts the one violation that the library reports with another type.
func asProtocolError(err error) error {
	if errors.Is(err, ws.ErrHeaderLengthMSB) {
		return ws.ProtocolError("bad length")
	}
	return err
}

// decodeClose parses the payload of a client's Close frame (RFC 6455 5.5.1).
func decodeClose(payload []byte) (code int, reason string, err error) {
	switch len(payload) {
	case 0:
		return websocket.CloseNoStatusReceived, "", nil
	case 1:
		return 0, "", ws.ProtocolError("bad close payload")
	}
	if code = int(binary.BigEndian.Uint16(payload)); !record.ValidCloseCode(code) {
		return 0, "", ws.ProtocolError("bad close code " + strconv.Itoa(code))
	}
	if !utf8.Valid(payload[2:]) {
		return 0, "", ws.ProtocolError("the close reason is not UTF-8")
	}
	return code, string(payload[2:]), nil
}
