package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	// fallbackDelay is the head start of a direct connection over tunnels, as in RFC 8305.
	fallbackDelay = 250 * time.Millisecond
	// tunnelAttempts is the number of peers that are asked for a tunnel at the same time.
	tunnelAttempts = 3
	// tunnelTimeout limits the time to establish a tunnel.
	tunnelTimeout = 2 * time.Second
	// tunnelInterval is the least time between searches for a tunnel to one node, which is usually down.
	tunnelInterval = 500 * time.Millisecond
	// directInterval is how often the user of a tunnel checks for a direct route.
	directInterval = 5 * time.Second
	// tunnelStall ends a tunnel that makes no progress. The links in a tunnel send a heartbeat
	// every second.
	tunnelStall = 10 * time.Second
	// maxTunnels limits the tunnels that a node carries for others.
	maxTunnels = 256
	// spliceBytes is the buffer for each direction of a tunnel.
	spliceBytes = 32 << 10
)

// PeerDirectory knows the other nodes of the cluster.
type PeerDirectory interface {
	// Address returns the address of a node's peer listener.
	Address(node string) (string, bool)
	// Alive returns the other nodes that appear to be running. The caller may modify the slice.
	Alive() []string
}

// Dialer connects to peers by name. If it cannot reach a peer, it opens a request link or socket link
// through a tunnel: a third node connects to the peer and copies bytes between the two connections.
// Both connections are authenticated. The protocols work end to end, so a tunnel does not change the
// outcome of a request. Raft never uses a tunnel.
//
// A tunnel begins with the protocol (1 byte), the length of the node's name (1 byte) and that name.
// The third node replies with one byte once it is connected.
type Dialer struct {
	// Immutable.
	connector *Connector
	peers     PeerDirectory
	ctx       context.Context // canceled by Close
	stop      context.CancelFunc
	carried   chan struct{} // semaphore for maxTunnels
	tasks     sync.WaitGroup

	mu       sync.Mutex // guards searched, and orders tasks.Add before Wait
	searched map[tunnelTarget]time.Time
}

type tunnelTarget struct {
	node     string
	protocol Protocol
}

// NewDialer returns a Dialer, and makes the connector carry tunnels for other nodes. Close the Dialer
// before the connector.
func NewDialer(connector *Connector, peers PeerDirectory) *Dialer {
	ctx, stop := context.WithCancel(context.Background())
	d := &Dialer{
		connector: connector, peers: peers, ctx: ctx, stop: stop,
		carried: make(chan struct{}, maxTunnels), searched: make(map[tunnelTarget]time.Time),
	}
	connector.Handle(ProtocolTunnel, d.carry)
	return d
}

// Close ends the tunnels that this node carries for others, and the dials in progress.
func (d *Dialer) Close() {
	d.mu.Lock()
	d.stop()
	d.mu.Unlock()
	d.tasks.Wait()
}

// spawn runs f on a goroutine that Close waits for. It reports false if the Dialer is closed.
func (d *Dialer) spawn(f func()) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ctx.Err() != nil {
		return false
	}
	d.tasks.Go(f)
	return true
}

func (p Protocol) allowsTunnel() bool { return p == ProtocolRequests || p == ProtocolSockets }

// Dial connects and authenticates to a node.
func (d *Dialer) Dial(ctx context.Context, node string, protocol Protocol) (net.Conn, error) {
	if !protocol.allowsTunnel() {
		return d.dialDirect(ctx, node, protocol)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(d.ctx, cancel)()
	type result struct {
		conn net.Conn
		err  error
	}
	results, pending := make(chan result), 0
	attempt := func(dial func() (net.Conn, error)) {
		if d.spawn(func() {
			conn, err := dial()
			select {
			case results <- result{conn, err}:
			case <-ctx.Done():
				if err == nil {
					conn.Close() //nolint:errcheck // the connection is being discarded
				}
			}
		}) {
			pending++
		}
	}
	attempt(func() (net.Conn, error) { return d.dialDirect(ctx, node, protocol) })
	var errs []error
	for fallback := time.After(fallbackDelay); pending > 0; {
		select {
		case r := <-results:
			if r.err == nil {
				return r.conn, nil
			}
			pending--
			errs = append(errs, r.err)
		case <-fallback:
		case <-ctx.Done():
			return nil, fmt.Errorf("transport: dial node %s: %w", node, errors.Join(append(errs, ctx.Err())...))
		}
		if fallback != nil {
			fallback = nil
			to := tunnelTarget{node, protocol}
			for _, via := range d.candidates(to) {
				attempt(func() (net.Conn, error) { return d.dialTunnel(ctx, via, to) })
			}
		}
	}
	return nil, cmp.Or(errors.Join(errs...), net.ErrClosed)
}

func (d *Dialer) dialDirect(ctx context.Context, node string, protocol Protocol) (net.Conn, error) {
	address, ok := d.peers.Address(node)
	if !ok {
		return nil, fmt.Errorf("transport: the address of node %s is unknown", node)
	}
	return d.connector.Dial(ctx, address, protocol)
}

// candidates returns the peers to ask for a tunnel, or none if a search has just failed.
func (d *Dialer) candidates(to tunnelTarget) []string {
	d.mu.Lock()
	maps.DeleteFunc(d.searched, func(_ tunnelTarget, at time.Time) bool { return time.Since(at) >= tunnelInterval })
	_, recent := d.searched[to]
	if !recent {
		d.searched[to] = time.Now()
	}
	d.mu.Unlock()
	if recent || len(to.node) > math.MaxUint8 {
		return nil
	}
	others := slices.DeleteFunc(d.peers.Alive(), func(node string) bool { return node == to.node })
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	return others[:min(len(others), tunnelAttempts)]
}

func (d *Dialer) dialTunnel(ctx context.Context, via string, to tunnelTarget) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, tunnelTimeout)
	defer cancel()
	conn, err := d.dialDirect(ctx, via, ProtocolTunnel)
	if err != nil {
		return nil, err
	}
	if err := propose(ctx, conn, append([]byte{byte(to.protocol), byte(len(to.node))}, to.node...)); err != nil {
		return nil, errors.Join(fmt.Errorf("transport: tunnel through node %s: %w", via, err), conn.Close())
	}
	t := &tunnelConn{Conn: conn, direct: make(chan struct{})}
	open, closed := context.WithCancel(d.ctx)
	t.closed = closed
	d.spawn(func() { d.watchDirect(open, to.node, t) })
	d.connector.log.Warn("peer unreachable; using a tunnel", "peer", to.node, "via", via)
	return t, nil
}

// tunnelConn is a connection through a third node.
type tunnelConn struct {
	net.Conn

	direct chan struct{} // see DirectRoute
	closed context.CancelFunc
}

// Close implements net.Conn.
func (t *tunnelConn) Close() error {
	t.closed()
	return t.Conn.Close()
}

// DirectRoute returns a channel that is closed when a direct connection can replace conn. It returns
// nil if conn is not a tunnel.
func DirectRoute(conn net.Conn) <-chan struct{} {
	if t, ok := conn.(*tunnelConn); ok {
		return t.direct
	}
	return nil
}

func (d *Dialer) watchDirect(ctx context.Context, node string, t *tunnelConn) {
	for {
		if !retry.Sleep(ctx, directInterval) {
			return
		}
		if conn, err := d.dialDirect(ctx, node, ProtocolTunnel); err == nil {
			conn.Close() //nolint:errcheck // the connection is being discarded
			close(t.direct)
			return
		}
	}
}

// carry serves a tunnel for another node. It connects directly, so tunnels cannot form a loop.
func (d *Dialer) carry(from net.Conn) {
	defer from.Close() //nolint:errcheck // the connection is being discarded
	select {
	case d.carried <- struct{}{}:
		defer func() { <-d.carried }()
	default:
		return
	}
	ctx, cancel := context.WithCancel(d.ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { from.Close() }) //nolint:errcheck // interrupts reads and writes
	to, err := d.dialTarget(ctx, from)
	if err != nil {
		return
	}
	defer to.Close()                              //nolint:errcheck // the connection is being discarded
	context.AfterFunc(ctx, func() { to.Close() }) //nolint:errcheck // interrupts reads and writes
	var back sync.WaitGroup
	defer back.Wait()
	back.Go(func() {
		defer cancel()
		if _, err := from.Write([]byte{accepted}); err == nil {
			splice(from, to)
		}
	})
	splice(to, from)
	cancel()
}

// dialTarget reads the start of a tunnel and connects to the node that it names.
func (d *Dialer) dialTarget(ctx context.Context, from net.Conn) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, tunnelTimeout)
	defer cancel()
	if err := from.SetDeadline(time.Now().Add(tunnelStall)); err != nil {
		return nil, err
	}
	to, err := readTunnelTarget(from)
	if err != nil {
		return nil, err
	}
	return d.dialDirect(ctx, to.node, to.protocol)
}

func readTunnelTarget(r io.Reader) (tunnelTarget, error) {
	var header [2]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return tunnelTarget{}, err
	}
	if !Protocol(header[0]).allowsTunnel() {
		return tunnelTarget{}, errPreface
	}
	name := make([]byte, header[1])
	_, err := io.ReadFull(r, name)
	return tunnelTarget{string(name), Protocol(header[0])}, err
}

// splice copies from src to dst until either fails or stalls.
func splice(dst, src net.Conn) {
	buf := make([]byte, spliceBytes)
	for {
		_ = src.SetReadDeadline(time.Now().Add(tunnelStall)) // fails only if Read does
		n, err := src.Read(buf)
		if n > 0 {
			_ = dst.SetWriteDeadline(time.Now().Add(tunnelStall))
			_, err = dst.Write(buf[:n])
		}
		if err != nil {
			return
		}
	}
}
