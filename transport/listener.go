package transport

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/internal/rawsocket"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// Estimated fixed costs of a connection and of a request in flight. Both count against the memory
// budget.
const (
	ConnectionBytes = 8 << 10
	RequestBytes    = 16 << 10
)

// writeChunkBytes is how much a client must read within WriteStall.
const writeChunkBytes = 64 << 10

// limitListener limits the number of open connections and rejects the excess immediately.
type limitListener struct {
	net.Listener

	began    time.Time // origin of clientConn.deadlineSet
	open     *connlimit.PerAddressQuota
	proxies  trustedProxies // exempt from the per-IP quota
	stall    time.Duration
	events   MetricHooks
	rejecter *connRejecter
	budget   *membudget.Budget
	cost     int64 // of a connection, in bytes

	tls       *tls.Config // may be nil
	handshake time.Duration
}

func newLimitListener(l net.Listener, cfg ServerConfig, trusted trustedProxies) *limitListener {
	cost := int64(ConnectionBytes)
	if cfg.TLS != nil {
		cost += TLSBytes
	}
	return &limitListener{
		Listener: l,
		began:    time.Now(),
		open:     connlimit.NewQuota(cfg.Connections),
		proxies:  trusted,
		stall:    cfg.WriteStall,
		events:   cfg.Events,
		rejecter: newConnRejecter(),
		budget:   cfg.Budget,
		cost:     cost,

		tls:       cfg.TLS,
		handshake: cfg.HeaderTimeout,
	}
}

// Accept implements net.Listener.
func (l *limitListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		from := connlimit.AddressOf(c.RemoteAddr())
		if l.proxies.contains(from) {
			from = netip.Addr{}
		}
		from = connlimit.ClientAddress(from)
		if l.open.Acquire(from) != nil {
			l.events.ConnRejected()
			l.reject(c)
			continue
		}
		limitSendBuffer(c)
		l.budget.Add(membudget.Headers, l.cost)
		l.events.ConnOpened()
		client := &clientConn{Conn: rawsocket.Wrap(c), listener: l, from: from}
		if l.tls != nil {
			return newTLSConn(client, l.tls), nil
		}
		return client, nil
	}
}

func (l *limitListener) reject(c net.Conn) {
	if l.tls != nil {
		c.Close() //nolint:errcheck // a 503 is not worth a handshake
		return
	}
	l.rejecter.reject(c)
}

// Close implements net.Listener. Accepted connections stay open.
func (l *limitListener) Close() error {
	err := l.Listener.Close()
	l.rejecter.close()
	return err
}

// clientConn is a client's connection. Its write timeout applies to each chunk, so a slow reader is
// tolerated but a stalled one is disconnected.
type clientConn struct {
	net.Conn

	listener *limitListener
	from     netip.Addr // client IP
	headers  headerMemory
	aborted  atomic.Bool // all further writes fail
	closing  atomic.Bool // further writes wait only for closeNotifyTimeout
	// deadlineSet is when Write last set the deadline, as the time since the listener began. It is 0
	// if the deadline has been replaced since.
	deadlineSet atomic.Int64
	fullReads   atomic.Uint32 // reads that filled their buffer, so that more input was probably waiting
	once        sync.Once
	idle        bool  // owned by connDrainer.connState
	requests    uint8 // since the last yield; owned by endRequest
}

// openAccount returns an account whose eviction closes the connection.
func (c *clientConn) openAccount() *membudget.Account {
	return c.listener.budget.Open(membudget.Headers, c.from, func() { _ = c.Conn.Close() })
}

// How much a connection may do before other goroutines get a turn. See "Fair scheduling" in DESIGN.md.
const (
	requestsPerYield  = 4
	fullReadsPerYield = 2
)

// endRequest is a ConnState hook. net/http reports StateIdle on the connection's goroutine, after
// the response has been sent and the rest of the body has been discarded.
func endRequest(c net.Conn, state http.ConnState) {
	client, ok := clientConnOf(c)
	switch {
	case !ok:
	case state == http.StateHijacked:
		client.headers.release()
	case state == http.StateIdle:
		client.headers.endResponse(client)
		if client.requests++; client.requests == requestsPerYield {
			client.requests = 0
			runtime.Gosched()
		}
	}
}

type connContextKey struct{}

// connContext adds the connection and the client IP to ctx.
func connContext(ctx context.Context, c net.Conn) context.Context {
	client, ok := clientConnOf(c)
	if !ok {
		return ctx
	}
	if client.from.IsValid() {
		ctx = requestmeta.WithClientIP(ctx, client.from)
	}
	return context.WithValue(ctx, connContextKey{}, client)
}

func clientConnOf(c net.Conn) (*clientConn, bool) {
	if secure, ok := c.(*tlsConn); ok {
		return secure.client, true
	}
	client, ok := c.(*clientConn)
	return client, ok
}

// Write implements net.Conn.
func (c *clientConn) Write(p []byte) (int, error) {
	written, timeout := 0, c.listener.stall
	if c.closing.Load() {
		timeout = closeNotifyTimeout
	}
	for {
		chunk := p[written:min(len(p), written+writeChunkBytes)]
		if err := c.extendWriteDeadline(timeout); err != nil {
			return written, err
		}
		if c.aborted.Load() {
			return written, os.ErrDeadlineExceeded
		}
		n, err := c.Conn.Write(chunk)
		written += n
		if err != nil || written >= len(p) {
			return written, err
		}
	}
}

// extendWriteDeadline gives the next write the timeout, less at most a sixteenth. Keeping a recent
// deadline saves a timer update for each frame of a busy socket.
func (c *clientConn) extendWriteDeadline(timeout time.Duration) error {
	now := time.Since(c.listener.began)
	if set := time.Duration(c.deadlineSet.Load()); set != 0 && now-set < timeout/16 && !c.closing.Load() {
		return nil
	}
	c.deadlineSet.Store(int64(now))
	return c.Conn.SetWriteDeadline(c.listener.began.Add(now + timeout))
}

// SetDeadline implements net.Conn.
func (c *clientConn) SetDeadline(t time.Time) error {
	defer c.deadlineSet.Store(0)
	return c.Conn.SetDeadline(t)
}

// SetWriteDeadline implements net.Conn. A deadline in the past fails the current write and all
// later writes. A future deadline lasts only until Write starts its next chunk.
func (c *clientConn) SetWriteDeadline(t time.Time) error {
	if !t.IsZero() && !t.After(time.Now()) {
		c.aborted.Store(true)
	}
	defer c.deadlineSet.Store(0)
	return c.Conn.SetWriteDeadline(t)
}

// Read implements net.Conn.
func (c *clientConn) Read(p []byte) (int, error) {
	var n int
	var err error
	if c.listener.tls != nil { // tlsConn.Read counts the headers
		n, err = c.Conn.Read(p)
	} else {
		n, err = c.headers.read(c, c.Conn, p)
	}
	if n == len(p) && c.fullReads.Add(1)%fullReadsPerYield == 0 {
		runtime.Gosched()
	}
	return n, err
}

// Lend implements rawsocket.Lender, for the gateway's direct reads and writes. It fails unless the
// connection is plain TCP, because a wrapper may transform the bytes.
func (c *clientConn) Lend(h *rawsocket.Handle) bool {
	tcp, ok := c.Conn.(rawsocket.Lender)
	return ok && tcp.Lend(h)
}

// CloseWrite half-closes the connection if possible, so that a TCP reset does not discard the last
// response.
func (c *clientConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// Close implements net.Conn; it frees the listener's slot once.
func (c *clientConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(func() {
		c.headers.release()
		c.listener.budget.Add(membudget.Headers, -c.listener.cost)
		c.listener.open.Release(c.from)
		c.listener.events.ConnClosed()
	})
	return err
}

const (
	// maxRejecting limits concurrent 503 responses. Further excess connections are simply closed.
	maxRejecting  = 64
	rejectTimeout = time.Second
	// rejectDrainBytes is how much of a rejected request is read before closing. Unread data causes
	// a TCP reset, which could make the client miss the 503.
	rejectDrainBytes = 64 << 10
)

const busyResponse = "HTTP/1.1 503 Service Unavailable\r\n" +
	problem.Header + ": overloaded\r\n" +
	"Content-Type: application/json\r\nX-Content-Type-Options: nosniff\r\n" +
	"Retry-After: 1\r\nConnection: close\r\nContent-Length: 109\r\n\r\n" +
	`{"error":{"code":"overloaded","message":"The node has too many connections. Nothing was done; try again."}}` + "\r\n"

// connRejecter sends a 503 on connections that exceed the limit.
type connRejecter struct {
	running sync.WaitGroup

	mu     sync.Mutex // guards the following fields
	conns  map[net.Conn]struct{}
	closed bool
}

func newConnRejecter() *connRejecter {
	return &connRejecter{conns: make(map[net.Conn]struct{})}
}

// reject takes ownership of c. It does not block.
func (f *connRejecter) reject(c net.Conn) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed || len(f.conns) >= maxRejecting {
		c.Close() //nolint:errcheck // the connection is being discarded
		return
	}
	f.conns[c] = struct{}{}
	f.running.Go(func() {
		writeBusy(c)
		f.mu.Lock()
		delete(f.conns, c)
		f.mu.Unlock()
	})
}

func writeBusy(c net.Conn) {
	defer c.Close() //nolint:errcheck // the connection is being discarded
	if err := c.SetDeadline(time.Now().Add(rejectTimeout)); err != nil {
		return
	}
	if _, err := io.WriteString(c, busyResponse); err != nil {
		return
	}
	if half, ok := c.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_, _ = io.CopyN(io.Discard, c, rejectDrainBytes)
	}
}

// close aborts the pending responses and waits for their goroutines.
func (f *connRejecter) close() {
	f.mu.Lock()
	f.closed = true
	for c := range f.conns {
		c.Close() //nolint:errcheck // the connection is being discarded
	}
	f.mu.Unlock()
	f.running.Wait()
}

// connDrainer closes keep-alive connections gracefully. Closing an idle connection races with the
// client's next request, whose outcome would then be unknown. The server therefore first adds
// "Connection: close" to every response, and gives idle clients time to make a request.
type connDrainer struct {
	wait time.Duration

	startedAt atomic.Pointer[time.Time] // nil until start
	idle      atomic.Int64              // connections without a request
}

const drainPoll = 20 * time.Millisecond

func (d *connDrainer) start() {
	now := time.Now()
	d.startedAt.CompareAndSwap(nil, &now)
}

func (d *connDrainer) started() bool { return d.startedAt.Load() != nil }

// connState counts idle connections. net/http serializes the calls for each connection.
func (d *connDrainer) connState(c net.Conn, state http.ConnState) {
	client, ok := clientConnOf(c)
	if !ok {
		return
	}
	idle := state == http.StateNew || state == http.StateIdle
	switch {
	case idle && !client.idle:
		d.idle.Add(1)
	case !idle && client.idle:
		d.idle.Add(-1)
	}
	client.idle = idle
}

// awaitIdle waits until no idle connection is left, d.wait has passed since start, or ctx is done.
func (d *connDrainer) awaitIdle(ctx context.Context) {
	startedAt := d.startedAt.Load()
	if startedAt == nil {
		return
	}
	ctx, cancel := context.WithDeadline(ctx, startedAt.Add(d.wait))
	defer cancel()
	poll := time.NewTicker(drainPoll)
	defer poll.Stop()
	for d.idle.Load() > 0 {
		select {
		case <-poll.C:
		case <-ctx.Done():
			return
		}
	}
}
