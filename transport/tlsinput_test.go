package transport

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gorilla/websocket"
	"golang.org/x/crypto/chacha20poly1305"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

// Content types of TLS records, and the largest payload of one (RFC 8446 5.1).
const (
	handshakeRecord = 22
	dataRecord      = 23
	maxRecordBytes  = 16 << 10
)

// recordWriter encrypts TLS 1.3 records that crypto/tls would not send.
type recordWriter struct {
	wire bytes.Buffer
	aead cipher.AEAD
	iv   []byte
	sent uint64
}

// handshake completes a TLS handshake on conn, and derives the client's keys (RFC 8446 7.3).
func handshake(t *testing.T, conn net.Conn, serverName string) *recordWriter {
	t.Helper()
	var keyLog strings.Builder
	client := tls.Client(conn, &tls.Config{InsecureSkipVerify: true, ServerName: serverName, KeyLogWriter: &keyLog})
	if err := client.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, line, _ := strings.Cut(keyLog.String(), "CLIENT_TRAFFIC_SECRET_0")
	secret, _ := hex.DecodeString(strings.Fields(line)[1])
	expand := func(label string, size byte) []byte {
		info := slices.Concat([]byte{0, size, byte(len(label))}, []byte(label), []byte{0})
		key, _ := hkdf.Expand(sha256.New, secret, string(info), int(size))
		return key
	}
	w := &recordWriter{iv: expand("tls13 iv", 12)}
	if client.ConnectionState().CipherSuite == tls.TLS_CHACHA20_POLY1305_SHA256 {
		w.aead, _ = chacha20poly1305.New(expand("tls13 key", 32))
	} else {
		block, _ := aes.NewCipher(expand("tls13 key", 16))
		w.aead, _ = cipher.NewGCM(block)
	}
	return w
}

// add appends data as records of up to size bytes.
func (w *recordWriter) add(contentType byte, data string, size int) {
	for part := range slices.Chunk([]byte(data), size) {
		header := binary.BigEndian.AppendUint16([]byte{dataRecord, 3, 3}, uint16(len(part)+1+w.aead.Overhead()))
		nonce := binary.BigEndian.AppendUint64(slices.Clone(w.iv[:4]), binary.BigEndian.Uint64(w.iv[4:])^w.sent)
		w.sent++
		w.wire.Write(header)
		w.wire.Write(w.aead.Seal(nil, nonce, append(part, contentType), header))
	}
}

// unfinishedCertificate is the start of the largest handshake message that crypto/tls accepts.
func unfinishedCertificate(size int) string { return "\x0b\x04\x00\x00" + repeat("x", size) }

func upload(size int) string {
	return fmt.Sprintf("PUT /objects/ChatRoom/x HTTP/1.1\r\nHost: n\r\nContent-Length: %d\r\n\r\n%s", size, repeat("x", size))
}

// stalledClient sends a ClientHello, and does not continue the handshake.
type stalledClient struct{ net.Conn }

func (stalledClient) Read([]byte) (int, error) { return 0, io.EOF }

func sendClientHello(t *testing.T, conn net.Conn, protocols int) {
	t.Helper()
	config := &tls.Config{InsecureSkipVerify: true, NextProtos: slices.Repeat([]string{"x"}, protocols)}
	_ = tls.Client(stalledClient{conn}, config).HandshakeContext(t.Context())
	go func() { _, _ = io.Copy(io.Discard, conn) }()
}

func sendRecords(conn net.Conn, w *recordWriter) {
	go func() { _, _ = io.Copy(io.Discard, conn) }()
	_, _ = w.wire.WriteTo(conn) // the server may close the connection
}

// The budget must be charged at least what crypto/tls keeps, whatever a client sends.
func TestTLSMemoryEstimate(t *testing.T) {
	const connections = 16
	config := testTLS()
	type client func(*testing.T, net.Conn)
	measure := func(t *testing.T, run client) (heap, charged int64) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			budget := membudget.New(1 << 30)
			server := ServerConfig{TLS: config, Budget: budget}
			x := newTestServer(t, &fakeDispatcher{call: holdRequests}, memory, server, gateway.Config{}, MetricHooks{})
			before := liveHeap()
			for range connections {
				conn, err := x.dial(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { conn.Close() })
				run(t, conn)
			}
			synctest.Wait()
			heap, charged = liveHeap()-before, budget.Total()
			x.server.http.Close()
			if synctest.Wait(); budget.Total() != 0 {
				t.Errorf("%d bytes are charged after the connections have closed", budget.Total())
			}
		})
		return heap / connections, charged / connections
	}
	records := func(serverName, data string, certificate int) client {
		return func(t *testing.T, conn net.Conn) {
			t.Helper()
			w := handshake(t, conn, serverName)
			if w.add(dataRecord, data, maxRecordBytes); certificate > 0 {
				w.add(handshakeRecord, unfinishedCertificate(certificate), maxRecordBytes)
			}
			sendRecords(conn, w)
		}
	}
	hello := func(protocols int) client {
		return func(t *testing.T, conn net.Conn) { t.Helper(); sendClientHello(t, conn, protocols) }
	}
	growing := func(t *testing.T, conn net.Conn) {
		t.Helper()
		w := handshake(t, conn, "")
		for _, size := range []int{7000, 15000, maxRecordBytes} {
			w.add(dataRecord, upload(100<<10), size)
		}
		sendRecords(conn, w)
	}
	baseHeap, baseCharged := measure(t, records("", upload(0), 0))
	if baseCharged != ConnectionBytes+TLSBytes {
		t.Errorf("an ordinary connection is charged %d bytes, want %d", baseCharged, ConnectionBytes+TLSBytes)
	}
	for name, run := range map[string]client{
		"a ClientHello of many protocols":  hello(9000),
		"the largest ClientHello":          hello(30000),
		"a long server name":               records(repeat("x", 18<<10), upload(0), 0),
		"an upload":                        records("", upload(512<<10), 0),
		"records of growing sizes":         growing,
		"an unfinished message":            records("", upload(0), 19<<10),
		"an unfinished message after data": records("", upload(512<<10), 19<<10),
		"a long unfinished message":        records("", upload(512<<10), 39<<10),
		"the largest unfinished message":   records("", upload(0), 255<<10),
	} {
		t.Run(name, func(t *testing.T) {
			heap, charged := measure(t, run)
			t.Logf("%d more bytes on the heap, %d charged", heap-baseHeap, charged-baseCharged)
			if open, want := charged > 0, !strings.HasPrefix(name, "the largest"); open != want {
				t.Errorf("connection open = %v, want %v", open, want)
			}
			if heap-baseHeap > max(charged-baseCharged, 0)+TLSBytes {
				t.Errorf("%d bytes are charged, but the connection takes %d", charged, heap)
			}
		})
	}
}

// Neither the size of the records nor their alignment with the reads may trip the limit.
func TestTLSInputLimitAdmitsUploads(t *testing.T) {
	const size = 300 << 10
	config := testTLS()
	for _, recordBytes := range []int{7, 1000, 5000, maxRecordBytes - 1, maxRecordBytes} {
		synctest.Test(t, func(t *testing.T) {
			received := make(chan int64, 1)
			s := &fakeDispatcher{call: func(_ http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
				n, _ := io.Copy(io.Discard, r.Body)
				received <- n
				return nil
			}}
			x := newTestServer(t, s, memory, ServerConfig{TLS: config}, gateway.Config{}, MetricHooks{})
			conn, err := x.dial(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			w := handshake(t, conn, "")
			w.add(dataRecord, upload(size), recordBytes)
			sendRecords(conn, w)
			if n := <-received; n != size {
				t.Errorf("records of %d bytes: the object received %d bytes, want %d", recordBytes, n, size)
			}
		})
	}
}

// After the upgrade, the gateway's reads must reset the limit as those of net/http did.
func TestTLSInputLimitAdmitsSocketMessages(t *testing.T) {
	config := testTLS()
	for _, size := range []int{500, maxRecordBytes, 5 * maxTLSInput} {
		synctest.Test(t, func(t *testing.T) {
			x := newTestServer(t, &fakeDispatcher{}, overTLS(memory), ServerConfig{TLS: config}, gateway.Config{}, MetricHooks{})
			conn := x.open(t, lobbyPath, nil)
			messages := 2 + 3*maxTLSInput/size
			for i := range messages {
				if err := conn.WriteMessage(websocket.BinaryMessage, make([]byte, size)); err != nil {
					t.Fatalf("message %d of %d bytes: %v", i, size, err)
				}
			}
			x.until(t, "all messages were received", func() bool { return len(x.in) == messages })
		})
	}
}

// The charge lasts as long as the socket, so a high one would get idle sockets evicted. At the
// connection limit, the fixed costs take half of the budget.
func TestLargeMessageIsChargedOneTLSRecord(t *testing.T) {
	config := testTLS()
	synctest.Test(t, func(t *testing.T) {
		budget := membudget.New(1 << 30)
		x := newTestServer(t, &fakeDispatcher{}, memory, ServerConfig{TLS: config, Budget: budget}, gateway.Config{}, MetricHooks{})
		conn, err := x.dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		w := handshake(t, conn, "")
		w.add(dataRecord, "GET "+lobbyPath+" HTTP/1.1\r\nHost: n\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
			"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n", maxRecordBytes)
		sendRecords(conn, w)
		synctest.Wait()
		before := budget.Total()
		const header = "\x82\xfe\xff\xff\x00\x00\x00\x00" // a binary frame of 65,535 bytes, masked with zeros
		w.add(dataRecord, header+repeat("x", 65535), maxRecordBytes)
		if _, err := w.wire.WriteTo(conn); err != nil {
			t.Fatal(err)
		}
		x.until(t, "the message was received", func() bool { return len(x.in) == 1 })
		synctest.Wait()
		if added := budget.Total() - before; added <= 0 || added > ConnectionBytes+TLSBytes {
			t.Errorf("the idle socket is charged %d more bytes, want 1 to %d", added, ConnectionBytes+TLSBytes)
		}
	})
}

func TestLargeTLSHandshakesAreEvicted(t *testing.T) {
	config := testTLS()
	synctest.Test(t, func(t *testing.T) {
		budget := membudget.New(2 << 20)
		x := newTestServer(t, &fakeDispatcher{}, memory, ServerConfig{TLS: config, Budget: budget}, gateway.Config{}, MetricHooks{})
		for range 12 {
			conn, err := x.dial(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			sendClientHello(t, conn, 9000)
			synctest.Wait()
		}
		if budget.Evictions() == 0 || budget.Total() > budget.Limit() {
			t.Errorf("%d evictions, with %d of %d bytes in use", budget.Evictions(), budget.Total(), budget.Limit())
		}
	})
}

// The tracker must reach the same state however the stream is split into reads.
func FuzzRecordTracker(f *testing.F) {
	f.Add([]byte("\x16\x03\x03\x00\x02ab\x17\x03\x03\x00\x00\x17\x03\x03\x01\x00abc"), uint8(2))
	f.Fuzz(func(t *testing.T, stream []byte, readSize uint8) {
		var whole, split recordTracker
		whole.advance(stream)
		for part := range slices.Chunk(stream, int(readSize)+1) {
			split.advance(part)
		}
		if whole != split || whole.toBoundary() <= 0 {
			t.Errorf("one read gives %+v, and several give %+v", whole, split)
		}
	})
}
