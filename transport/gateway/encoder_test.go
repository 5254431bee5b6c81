package gateway

import (
	"bufio"
	"bytes"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

func TestEncodeFrameSizes(t *testing.T) {
	for _, n := range []int{0, 1, 125, 126, 65535, 65536, 1 << 20} {
		checkFrame(t, byte(actor.Binary), bytes.Repeat([]byte{'x'}, n))
	}
}

func FuzzEncodeFrame(f *testing.F) {
	f.Add([]byte("hello"), true)
	f.Add([]byte{}, false)
	f.Fuzz(func(t *testing.T, data []byte, isText bool) {
		opcode := byte(actor.Binary)
		if isText {
			opcode = byte(actor.Text)
		}
		checkFrame(t, opcode, data)
	})
}

// checkFrame compares a frame with what gorilla writes for the same message.
func checkFrame(t *testing.T, opcode byte, data []byte) {
	t.Helper()
	ws, tap := newGorillaServer(t, nil)
	if err := ws.WriteMessage(int(opcode), data); err != nil {
		t.Fatal(err)
	}
	if got := encodeFrame(opcode, data); !bytes.Equal(got, tap.out.Bytes()) {
		t.Fatalf("encodeFrame(%d, %d bytes) = %d bytes %x..., want %d bytes %x...",
			opcode, len(data), len(got), got[:min(len(got), 12)], tap.out.Len(), tap.out.Bytes()[:min(tap.out.Len(), 12)])
	}
}

// newGorillaServer returns the server's end of a connection whose client sends the given bytes.
func newGorillaServer(t *testing.T, in []byte) (*websocket.Conn, *tapConn) {
	t.Helper()
	tap := &tapConn{in: bytes.NewReader(in)}
	r := httptest.NewRequest(http.MethodGet, "/", http.NoBody)
	r.Header = http.Header{
		"Connection": {"Upgrade"}, "Upgrade": {"websocket"},
		"Sec-Websocket-Version": {"13"}, "Sec-Websocket-Key": {"AAAAAAAAAAAAAAAAAAAAAA=="},
	}
	ws, err := new(websocket.Upgrader).Upgrade(&tapWriter{httptest.NewRecorder(), tap}, r, nil)
	if err != nil {
		t.Fatal(err)
	}
	tap.out.Reset()
	return ws, tap
}

type tapWriter struct {
	*httptest.ResponseRecorder

	conn *tapConn
}

func (w *tapWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return w.conn, bufio.NewReadWriter(bufio.NewReader(w.conn), bufio.NewWriter(w.conn)), nil
}

// tapConn keeps what is written.
type tapConn struct {
	net.Conn

	in  *bytes.Reader
	out bytes.Buffer
}

func (c *tapConn) Read(p []byte) (int, error)       { return c.in.Read(p) }
func (c *tapConn) Write(p []byte) (int, error)      { return c.out.Write(p) }
func (c *tapConn) SetDeadline(time.Time) error      { return nil }
func (c *tapConn) SetWriteDeadline(time.Time) error { return nil }

func FuzzEncodeClose(f *testing.F) {
	f.Add(1000, "bye")
	f.Add(0, strings.Repeat("ü", 100))
	f.Fuzz(func(t *testing.T, code int, reason string) {
		code = 1000 + (code&0x7fffffff)%4000
		reason = strings.ToValidUTF8(reason, "?")
		enc := encodeClose(code, reason)
		if code == websocket.CloseNoStatusReceived {
			if len(enc) != 2 {
				t.Fatalf("encodeClose(1005) = %x, want an empty Close frame", enc)
			}
			return
		}
		if !record.ValidCloseCode(code) {
			return
		}
		gotCode, gotReason, err := decodeClose(enc[2:])
		if err != nil || int(enc[1]) != len(enc)-2 || gotCode != code || !strings.HasPrefix(reason, gotReason) || !utf8.ValidString(gotReason) {
			t.Fatalf("decodeClose(encodeClose(%d, %q)) = %d, %q, %v", code, reason, gotCode, gotReason, err)
		}
		if len(reason) <= actor.MaxReasonBytes && gotReason != reason {
			t.Fatalf("reason %q became %q", reason, gotReason)
		}
	})
}
