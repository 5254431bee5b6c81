package link

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
)

// Protocol identifies what a peer connection carries. The dialer sends it in the preface.
type Protocol byte

// The protocols. Number 2 carried forwarded requests as HTTP/1.1 and must not be reused.
const (
	ProtocolRaft     Protocol = 1 // Raft messages
	ProtocolSockets  Protocol = 3 // socket links
	ProtocolAdmin    Protocol = 4 // admin RPCs
	ProtocolRequests Protocol = 5 // request links
	ProtocolTunnel   Protocol = 6 // another protocol, passed on to a third node
)

const (
	// Limits on unauthenticated connections, in total and per address.
	maxPending           = 256
	maxPendingPerAddress = 8
)

const (
	prefaceVersion = 1
	// handshakeWait limits the total time for the TLS handshake and the preface.
	handshakeWait = 5 * time.Second
)

// The preface consists of the magic string, a version byte and a protocol byte. The dialer sends no
// data until the peer has accepted the preface, so a rejected connection has carried no request.
const (
	magic    = "HFLK"
	accepted = 'S'
)

var (
	errPreface = errors.New("transport: invalid peer preface")
	// errNotReady means that the protocol has no handler yet. The peer will redial.
	errNotReady = errors.New("transport: node is not ready")
)

// Connector dials and accepts peer connections. They use mutual TLS unless the credentials are nil.
// Credential files are reloaded when they change, without affecting established connections.
type Connector struct {
	credentials *Credentials
	dial        func(ctx context.Context, address string) (net.Conn, error)
	log         *slog.Logger
	known       *connlimit.KnownPeers
	pending     *connlimit.PreAuthLimiter
	rejections  *connlimit.RejectionLog
	stop        chan struct{} // closed by Close

	count func(port string) // see OnReject

	wg sync.WaitGroup

	mu       sync.Mutex // guards the following fields
	handlers map[Protocol]func(net.Conn)
	listener net.Listener
	closed   bool
}

// New returns a Connector, which the caller must close. If dial is nil, the Connector uses TCP.
func New(key *Credentials, dial func(ctx context.Context, address string) (net.Conn, error), log *slog.Logger) *Connector {
	if dial == nil {
		dial = func(ctx context.Context, address string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", address)
		}
	}
	known := &connlimit.KnownPeers{}
	l := &Connector{
		credentials: key, dial: dial, log: log, known: known, pending: connlimit.NewPreAuthLimiter(maxPending, maxPendingPerAddress, known),
		stop: make(chan struct{}), handlers: make(map[Protocol]func(net.Conn)), count: func(string) {},
	}
	l.rejections = connlimit.NewRejectionLog(log, slog.LevelWarn, "peer connection rejected", func() { l.count("peer") })
	l.Watch(key)
	return l
}

// Watch reloads key from its files until Close. The key passed to New is watched automatically.
func (l *Connector) Watch(key *Credentials) {
	if key != nil && key.source != nil {
		l.wg.Go(func() { newReloader(key, l.log).run(l.stop) })
	}
}

// OnReject registers f to be called for each connection that fails to authenticate, with the
// listener's name: "peer" or "gossip". Call it before Serve and GossipLimiter.
func (l *Connector) OnReject(f func(port string)) { l.count = f }

// Handle registers the handler of a protocol. f runs on the connection's goroutine and owns the
// connection. Connections for a protocol that has no handler are rejected.
func (l *Connector) Handle(protocol Protocol, f func(net.Conn)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.handlers[protocol] = f
}

// Serve accepts connections until Close. It owns the listener.
func (l *Connector) Serve(listener net.Listener) error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return listener.Close()
	}
	l.listener = listener
	l.mu.Unlock()
	failures := 0
	for {
		conn, err := listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if temporary(err) { // for example, too many open files
			failures++
			pause := retry.Backoff{First: minAcceptPause, Max: maxAcceptPause}.After(failures)
			l.log.Warn("accept failed on peer listener; retrying", "error", err, "pause", pause)
			<-time.After(pause)
			continue
		}
		if err != nil {
			return fmt.Errorf("transport: accept peers: %w", err)
		}
		failures = 0
		l.accept(conn)
	}
}

func (l *Connector) accept(conn net.Conn) {
	l.mu.Lock()
	entry, ok := l.pending.Admit(conn)
	if ok {
		l.wg.Add(1) // holding the lock ensures that Add happens before Close calls Wait
	}
	l.mu.Unlock()
	if !ok {
		conn.Close() //nolint:errcheck // the link is closing
		return
	}
	go func() {
		defer l.wg.Done()
		l.serveConn(entry)
	}()
}

// Backoff after a temporary Accept error.
const (
	minAcceptPause = 5 * time.Millisecond
	maxAcceptPause = time.Second
)

func temporary(err error) bool {
	passing, ok := errors.AsType[interface {
		error
		Temporary() bool
	}](err)
	return ok && passing.Temporary()
}

// serveConn authenticates a connection and passes it to its handler.
func (l *Connector) serveConn(entry *connlimit.PreAuthConn) {
	conn, serve, err := l.serverHandshake(entry.Conn)
	dropped := l.pending.Release(entry, err == nil)
	if err == nil {
		serve(conn)
		return
	}
	entry.Conn.Close() //nolint:errcheck // the connection is being discarded
	switch {
	case errors.Is(err, errNotReady):
		return
	case dropped:
		err = connlimit.ErrEvicted
	case errors.Is(err, net.ErrClosed):
		return // the link is closing
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return // the peer has given up its dial, as it does when the request is canceled
	}
	l.rejections.Record(connlimit.RemoteAddr(entry.Conn), "error", err)
}

func (l *Connector) serverHandshake(raw net.Conn) (_ net.Conn, serve func(net.Conn), _ error) {
	if err := raw.SetDeadline(time.Now().Add(handshakeWait)); err != nil {
		return nil, nil, err
	}
	conn := raw
	if l.credentials != nil {
		secure := tls.Server(raw, l.credentials.current.Load().server)
		ctx, cancel := context.WithTimeout(context.Background(), handshakeWait)
		defer cancel()
		if err := secure.HandshakeContext(ctx); err != nil {
			return nil, nil, fmt.Errorf("transport: handshake: %w", err)
		}
		conn = secure
	}
	var preface [len(magic) + 2]byte
	if _, err := io.ReadFull(conn, preface[:]); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", errPreface, err)
	}
	if string(preface[:len(magic)]) != magic || preface[len(magic)] != prefaceVersion {
		return nil, nil, errPreface
	}
	serve, err := l.handler(Protocol(preface[len(magic)+1]))
	if err != nil {
		return nil, nil, err
	}
	if _, err := conn.Write([]byte{accepted}); err != nil {
		return nil, nil, fmt.Errorf("transport: handshake: %w", err)
	}
	return conn, serve, raw.SetDeadline(time.Time{})
}

func (l *Connector) handler(protocol Protocol) (func(net.Conn), error) {
	if protocol < ProtocolRaft || protocol > ProtocolTunnel {
		return nil, fmt.Errorf("%w: use %d", errPreface, protocol)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if serve := l.handlers[protocol]; serve != nil {
		return serve, nil
	}
	return nil, errNotReady
}

// Dial connects and authenticates to the peer at address.
func (l *Connector) Dial(ctx context.Context, address string, protocol Protocol) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeWait)
	defer cancel()
	raw, err := l.dial(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("transport: dial peer %s: %w", address, err)
	}
	conn, err := l.clientHandshake(ctx, raw, protocol)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("transport: dial peer %s: %w", address, err), raw.Close())
	}
	l.known.Add(connlimit.ClientAddress(connlimit.ParseAddress(connlimit.RemoteAddr(raw))))
	return conn, nil
}

func (l *Connector) clientHandshake(ctx context.Context, raw net.Conn, protocol Protocol) (net.Conn, error) {
	conn := raw
	if l.credentials != nil {
		secure := tls.Client(raw, l.credentials.current.Load().client)
		if err := secure.HandshakeContext(ctx); err != nil {
			return nil, err
		}
		conn = secure
	}
	return conn, propose(ctx, conn, append([]byte(magic), prefaceVersion, byte(protocol)))
}

// propose sends a preface and waits until the peer has accepted it.
func propose(ctx context.Context, conn net.Conn, preface []byte) (err error) {
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer func() {
		if !stop() {
			err = fmt.Errorf("peer did not accept the connection in time: %w", context.Cause(ctx))
		}
	}()
	if _, err := conn.Write(preface); err != nil {
		return err
	}
	var reply [1]byte
	if _, err := io.ReadFull(conn, reply[:]); err != nil {
		return fmt.Errorf("peer rejected the connection: %w", err)
	}
	if reply[0] != accepted {
		return errPreface
	}
	return nil
}

// Close stops the listener and the file watchers, and waits for the connections' goroutines. It
// does not close connections that handlers own.
func (l *Connector) Close() error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return nil
	}
	l.closed = true
	close(l.stop)
	var err error
	if l.listener != nil {
		err = l.listener.Close()
	}
	l.pending.Close()
	l.mu.Unlock()
	l.wg.Wait()
	return err
}

// MaxMessageBytes is the largest client message that a socket link carries.
const MaxMessageBytes = 32 << 20
