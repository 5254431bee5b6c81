package netfault

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	// retransmission is Linux's minimum retransmission timeout (TCP_RTO_MIN).
	retransmission = 200 * time.Millisecond
	segmentBytes   = 32 << 10
	window         = 64 // maximum segments in flight per direction; window*segmentBytes is below maxQueued
)

// LinkImpairments holds the impairments of both directions between two hosts.
type LinkImpairments struct{ Out, In Impairment }

// InProcessProxy injects network faults inside a node's process. The function itself returns the
// current impairments of the link to a peer address.
//
// For a TCP connection, the proxy of the dialing node impairs both directions. For a datagram, the
// sender's proxy does the work. Because TCP retransmits, packet loss and partitions only delay the
// data on a connection, and packet duplication has no effect on it.
type InProcessProxy func(address string) LinkImpairments

// Dial opens an impaired TCP connection. The forwarding goroutines exit when both ends are closed
// and all data has been delivered.
func (p InProcessProxy) Dial(ctx context.Context, address string) (net.Conn, error) {
	for link := p(address); link.Out.Cut || link.In.Cut; link = p(address) {
		if !retry.Sleep(ctx, retransmission) {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
		}
	}
	var dialer net.Dialer
	far, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return p.wrap(far, address), nil
}

func (p InProcessProxy) wrap(far net.Conn, address string) net.Conn {
	near, inner := net.Pipe()
	go pump(far, inner, func() Impairment { return p(address).Out })
	go pump(inner, far, func() Impairment { return p(address).In })
	return near
}

type delayedChunk struct {
	bytes []byte
	at    time.Time
}

// pump copies one direction of a connection, and then closes the destination.
func pump(to, from net.Conn, impairment func() Impairment) {
	segments := make(chan delayedChunk, window)
	var reading sync.WaitGroup
	defer reading.Wait()
	reading.Go(func() {
		defer close(segments)
		var queue delayQueue
		buffer := make([]byte, segmentBytes)
		for {
			size, err := from.Read(buffer)
			at, _ := queue.arrival(impairment(), size, time.Now())
			queue.bytes = 0                                           // never drop data; the channel's capacity already limits the queue
			segments <- delayedChunk{slices.Clone(buffer[:size]), at} // EOF is delayed too
			if err != nil {
				return
			}
		}
	})
	for s := range segments {
		time.Sleep(time.Until(s.at)) //nolint:forbidigo // sent data is delivered even after Close
		for impairment().copies() == 0 {
			time.Sleep(retransmission) //nolint:forbidigo // as above
		}
		if len(s.bytes) > 0 {
			to.Write(s.bytes) //nolint:errcheck // the other pump finds that end closed, and closes this one
		}
	}
	to.Close() //nolint:errcheck // there is no caller to report to
}

// Gossip wraps a transport to impair its datagrams and streams.
func (p InProcessProxy) Gossip(inner memberlist.Transport) memberlist.Transport {
	return impairedGossipTransport{inner, p}
}

type impairedGossipTransport struct {
	memberlist.Transport

	proxy InProcessProxy
}

// WriteTo implements memberlist.Transport.
func (g impairedGossipTransport) WriteTo(datagram []byte, address string) (time.Time, error) {
	impairment, now := g.proxy(address).Out, time.Now()
	kept := slices.Clone(datagram)
	for range impairment.copies() {
		at, _ := new(delayQueue).arrival(impairment, len(kept), now)
		time.AfterFunc(at.Sub(now), func() { g.Transport.WriteTo(kept, address) }) //nolint:errcheck // equivalent to packet loss
	}
	return now, nil
}

// DialTimeout implements memberlist.Transport.
func (g impairedGossipTransport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return g.proxy.Dial(ctx, address)
}
