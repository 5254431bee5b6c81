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
	"time"

	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
)

// Use says what a connection between two nodes carries. The dialling end
// says it in the first bytes.
type Use byte

// What connections between nodes carry.
const (
	UseRaft    Use = 1 // frames of Raft groups
	UseHTTP    Use = 2 // forwarded calls and the cluster's own
	UseSockets Use = 3 // frames between gateways and owners

	UseOperators Use = 4 // what operators ask of an object's owner
)

const (
	// strangerPlaces bounds the connections to the internal port whose peers have
	// proved nothing yet, strangersPerAddress those of one address.
	strangerPlaces      = 256
	strangersPerAddress = 8
)

const (
	// prefaceVersion is the newest form of the preface.
	prefaceVersion = 1
	// handshakeWait bounds TLS handshake and preface together.
	handshakeWait = 5 * time.Second
)

// magic begins every connection; a byte for the version and one for the use
// follow. The accepting end answers with accepted when somebody serves that use:
// what was sent before would have an unknown fate.
const (
	magic    = "HFLK"
	accepted = 'S'
)

var (
	// errPreface refuses a connection that is not from a node that we understand.
	errPreface = errors.New("transport: not a link of a node that this one understands")
	// errEarly refuses what this node does not serve yet: the peer dials again.
	errEarly = errors.New("transport: the node is not up yet")
)

// Link accepts and makes the connections between this node and its peers. All
// are mutually authenticated and encrypted, unless the key is nil, which an
// operator has to ask for. A key that was loaded from files is followed: what they
// hold later is for handshakes from then on, and cuts no connection.
type Link struct {
	// Fixed after New.
	key       *Key
	dial      func(ctx context.Context, address string) (net.Conn, error)
	log       *slog.Logger
	known     *connlimit.Known
	strangers *connlimit.Strangers // in their handshake
	refused   *connlimit.Refusals
	stop      chan struct{} // closed by Close

	count func(port string) // see CountRefusals

	wg sync.WaitGroup

	mu       sync.Mutex // guards the following fields
	handlers map[Use]func(net.Conn)
	listener net.Listener
	closed   bool
}

// New makes a link that dials with dial; nil dials TCP. It has to be closed.
func New(key *Key, dial func(ctx context.Context, address string) (net.Conn, error), log *slog.Logger) *Link {
	if dial == nil {
		dial = func(ctx context.Context, address string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", address)
		}
	}
	known := &connlimit.Known{}
	l := &Link{
		key: key, dial: dial, log: log, known: known, strangers: connlimit.NewStrangers(strangerPlaces, strangersPerAddress, known),
		stop: make(chan struct{}), handlers: make(map[Use]func(net.Conn)), count: func(string) {},
	}
	l.refused = connlimit.NewRefusals(log, slog.LevelWarn, "refused a connection on the internal port", func() { l.count("peer") })
	l.Follow(key)
	return l
}

// Follow takes over what is new in the files of a key, until Close. A link does so for
// its own key; one that is for gossip only has to be told. It is called before Close.
func (l *Link) Follow(key *Key) {
	if key != nil && key.files != (Files{}) {
		l.wg.Go(func() { newRenewal(key, l.log).run(l.stop) })
	}
}

// CountRefusals has f called for each connection that is refused or dropped because
// its peer has not proved to be a node, with the port that it came to: internal or
// gossip. It has to be called before Serve and GuardGossip.
func (l *Link) CountRefusals(f func(port string)) { l.count = f }

// Handle passes connections of one use to f, which owns them from then on and is
// called on the accepting goroutine of the connection. Until it is called, and
// after it is called with nil, such connections are refused.
func (l *Link) Handle(use Use, f func(net.Conn)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.handlers[use] = f
}

// Serve accepts connections until Close. It owns the listener.
func (l *Link) Serve(listener net.Listener) error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return listener.Close()
	}
	l.listener = listener
	l.mu.Unlock()
	var pause time.Duration
	for {
		conn, err := listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if temporary(err) { // too many open files, or a peer that left: as net/http does
			pause = min(max(2*pause, minAcceptPause), maxAcceptPause)
			l.log.Warn("a peer's connection was not accepted", "error", err, "pause", pause)
			again := time.NewTimer(pause)
			<-again.C
			continue
		}
		if err != nil {
			return fmt.Errorf("transport: accept peers: %w", err)
		}
		pause = 0
		l.take(conn)
	}
}

// take begins the handshake of an accepted connection.
func (l *Link) take(conn net.Conn) {
	l.mu.Lock()
	guest, ok := l.strangers.Admit(conn)
	if ok {
		l.wg.Add(1) // under the lock, since Close may wait already
	}
	l.mu.Unlock()
	if !ok {
		conn.Close() //nolint:errcheck // the link is closing
		return
	}
	go func() {
		defer l.wg.Done()
		l.welcome(guest)
	}()
}

// Pauses after an Accept that failed for a reason that passes.
const (
	minAcceptPause = 5 * time.Millisecond
	maxAcceptPause = time.Second
)

// temporary reports whether an Accept may succeed soon.
func temporary(err error) bool {
	passing, ok := errors.AsType[interface {
		error
		Temporary() bool
	}](err)
	return ok && passing.Temporary()
}

// welcome finds out what an accepted connection is for and hands it over.
func (l *Link) welcome(guest *connlimit.Stranger) {
	conn, serve, err := l.receive(guest.Conn)
	dropped := l.strangers.Release(guest, err == nil)
	if err == nil {
		serve(conn)
		return
	}
	guest.Conn.Close() //nolint:errcheck // the refusal is what counts
	switch {
	case errors.Is(err, errEarly):
		return
	case dropped:
		err = connlimit.ErrCrowded
	case errors.Is(err, net.ErrClosed):
		return // the link is closing
	}
	l.refused.Note(connlimit.PeerOf(guest.Conn), "error", err)
}

// receive does the accepting end's part of the handshake.
func (l *Link) receive(raw net.Conn) (_ net.Conn, serve func(net.Conn), _ error) {
	if err := raw.SetDeadline(time.Now().Add(handshakeWait)); err != nil {
		return nil, nil, err
	}
	conn := raw
	if l.key != nil {
		secure := tls.Server(raw, l.key.current.Load().server)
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
	serve, err := l.handler(Use(preface[len(magic)+1]))
	if err != nil {
		return nil, nil, err
	}
	if _, err := conn.Write([]byte{accepted}); err != nil {
		return nil, nil, fmt.Errorf("transport: handshake: %w", err)
	}
	return conn, serve, raw.SetDeadline(time.Time{})
}

// handler returns what serves a use.
func (l *Link) handler(use Use) (func(net.Conn), error) {
	if use < UseRaft || use > UseOperators {
		return nil, fmt.Errorf("%w: use %d", errPreface, use)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if serve := l.handlers[use]; serve != nil {
		return serve, nil
	}
	return nil, errEarly
}

// Dial connects to the peer at address for one use. A peer with another key is
// an error, whichever end notices first.
func (l *Link) Dial(ctx context.Context, address string, use Use) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeWait)
	defer cancel()
	raw, err := l.dial(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("transport: dial peer %s: %w", address, err)
	}
	conn, err := l.introduce(ctx, raw, use)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("transport: dial peer %s: %w", address, err), raw.Close())
	}
	l.known.Add(connlimit.ClientAddress(connlimit.ParseAddress(connlimit.PeerOf(raw))))
	return conn, nil
}

func (l *Link) introduce(ctx context.Context, raw net.Conn, use Use) (net.Conn, error) {
	conn := raw
	if l.key != nil {
		secure := tls.Client(raw, l.key.current.Load().client)
		if err := secure.HandshakeContext(ctx); err != nil {
			return nil, err
		}
		conn = secure
	}
	deadline, _ := ctx.Deadline()
	if err := conn.SetDeadline(deadline); err != nil {
		return nil, err
	}
	preface := append([]byte(magic), prefaceVersion, byte(use))
	if _, err := conn.Write(preface); err != nil {
		return nil, err
	}
	var served [1]byte
	if _, err := io.ReadFull(conn, served[:]); err != nil {
		return nil, fmt.Errorf("it does not serve that: %w", err)
	}
	if served[0] != accepted {
		return nil, errPreface
	}
	return conn, conn.SetDeadline(time.Time{})
}

// Close stops accepting, and following the key's files, and returns when no
// connection is in its handshake any more. Connections that were handed over belong to their handlers.
func (l *Link) Close() error {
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
	l.strangers.Close()
	l.mu.Unlock()
	l.wg.Wait()
	return err
}
