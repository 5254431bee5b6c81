package gossip

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// StreamLimiter limits the resources that unauthenticated gossip streams can consume.
type StreamLimiter interface {
	// Accepted applies the limits to an inbound stream. It returns false after Close.
	Accepted(conn net.Conn) (net.Conn, bool)
	// Dialled applies the limits to an outbound stream.
	Dialled(conn net.Conn) net.Conn
	Close()
}

// Transport is memberlist's UDP and TCP transport with a StreamLimiter on the TCP streams.
type Transport struct {
	*memberlist.NetTransport

	limiter      StreamLimiter
	streams      chan net.Conn
	stop         chan struct{} // closed by Shutdown
	shutdownOnce sync.Once
	running      sync.WaitGroup
}

// Listen listens for gossip on address. The caller must call Shutdown, which is idempotent.
func Listen(address string, limiter StreamLimiter) (*Transport, error) {
	host, port, err := splitPort(address)
	if err != nil {
		return nil, fmt.Errorf("cluster: gossip address %q: %w", address, err)
	}
	inner, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{
		BindAddrs: []string{host}, BindPort: port, Logger: slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo),
	})
	if err != nil {
		return nil, fmt.Errorf("cluster: listen for gossip: %w", err)
	}
	g := &Transport{NetTransport: inner, limiter: limiter, streams: make(chan net.Conn), stop: make(chan struct{})}
	g.running.Go(g.accept)
	return g, nil
}

func (t *Transport) accept() {
	for {
		select {
		case conn := <-t.NetTransport.StreamCh():
			stream, ok := t.limiter.Accepted(conn)
			if !ok {
				conn.Close() //nolint:errcheck // the node stops
				continue
			}
			select {
			case t.streams <- stream:
			case <-t.stop:
				stream.Close() //nolint:errcheck // the node stops
			}
		case <-t.stop:
			return
		}
	}
}

// StreamCh implements memberlist.Transport.
func (t *Transport) StreamCh() <-chan net.Conn { return t.streams }

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *Transport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	if port == 0 {
		port = t.GetAutoBindPort()
	}
	return t.NetTransport.FinalAdvertiseAddr(ip, port)
}

// DialTimeout implements memberlist.Transport.
func (t *Transport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: address}, timeout)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *Transport) DialAddressTimeout(address memberlist.Address, timeout time.Duration) (net.Conn, error) {
	conn, err := t.NetTransport.DialAddressTimeout(address, timeout)
	if err != nil {
		return nil, err
	}
	return t.limiter.Dialled(conn), nil
}

// Shutdown implements memberlist.Transport.
func (t *Transport) Shutdown() error {
	var err error
	t.shutdownOnce.Do(func() {
		close(t.stop)
		t.limiter.Close()
		t.running.Wait()
		over := make(chan struct{})
		t.running.Go(func() { t.drain(over) })
		err = t.NetTransport.Shutdown()
		close(over)
		t.running.Wait()
	})
	return err
}

// drain discards incoming traffic during shutdown. Without a reader, memberlist's listeners would
// block forever.
func (t *Transport) drain(over <-chan struct{}) {
	for {
		select {
		case conn := <-t.NetTransport.StreamCh():
			conn.Close() //nolint:errcheck // the node stops
		case <-t.PacketCh():
		case <-over:
			return
		}
	}
}

// Keys is the gossip keyring. The first key encrypts, and all keys decrypt.
type Keys struct{ ring *memberlist.Keyring }

// NewKeys returns a keyring of 32-byte keys.
func NewKeys(keys [][]byte) (*Keys, error) {
	if len(keys) == 0 {
		return nil, errors.New("cluster: gossip keys: no key given")
	}
	ring, err := memberlist.NewKeyring(keys, keys[0])
	if err != nil {
		return nil, fmt.Errorf("cluster: gossip keys: %w", err)
	}
	return &Keys{ring: ring}, nil
}

// Replace rotates the keys: it adds the new ones, switches to keys[0], and then removes the old
// ones.
func (k *Keys) Replace(keys [][]byte) error {
	var errs []error
	for _, key := range keys {
		errs = append(errs, k.ring.AddKey(key))
	}
	errs = append(errs, k.ring.UseKey(keys[0]))
	for _, old := range slices.Clone(k.ring.GetKeys()) { // RemoveKey modifies the original slice
		if !slices.ContainsFunc(keys, func(key []byte) bool { return string(key) == string(old) }) {
			errs = append(errs, k.ring.RemoveKey(old))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("cluster: replace gossip keys: %w", err)
	}
	return nil
}
