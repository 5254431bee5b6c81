package wire

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

const (
	// retransmission is after how long Linux sends a lost segment again, at the soonest (TCP_RTO_MIN).
	retransmission = 200 * time.Millisecond
	segmentBytes   = 32 << 10
	window         = 64 // segments under way in one direction of a connection; less than maxQueued together
)

// Link is the weather between a host and another one.
type Link struct{ Out, In Weather }

// Proxy makes weather inside a node's process, where there are no namespaces. It returns the link to an address as it is now.
//
// Each connection meets its weather, both ways, at the node that dialled it, and each datagram at its sender. On a
// connection weather is what TCP makes of it: what is lost or cut off comes later, and nothing comes twice.
type Proxy func(address string) Link

// Dial connects by TCP. The connection's goroutines end when both ends have closed it, and no cut holds its last bytes.
func (p Proxy) Dial(ctx context.Context, address string) (net.Conn, error) {
	for link := p(address); link.Out.Cut || link.In.Cut; link = p(address) {
		if !loadclient.Pause(ctx, retransmission) {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
		}
	}
	var dialer net.Dialer
	far, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return p.between(far, address), nil
}

// between returns the near end of a connection whose bytes meet the weather on their way to and from the far one.
func (p Proxy) between(far net.Conn, address string) net.Conn {
	near, inner := net.Pipe()
	go pump(far, inner, func() Weather { return p(address).Out })
	go pump(inner, far, func() Weather { return p(address).In })
	return near
}

// segment is a part of a stream, and when it arrives.
type segment struct {
	bytes []byte
	at    time.Time
}

// pump passes on one direction of a connection, and then its end.
func pump(to, from net.Conn, weather func() Weather) {
	segments := make(chan segment, window)
	var reading sync.WaitGroup
	defer reading.Wait()
	reading.Go(func() {
		defer close(segments)
		var way queue
		buffer := make([]byte, segmentBytes)
		for {
			size, err := from.Read(buffer)
			at, _ := way.arrival(weather(), size, time.Now())
			way.bytes = 0                                        // the window bounds them, and loses none
			segments <- segment{slices.Clone(buffer[:size]), at} // the end, too, has to get through
			if err != nil {
				return
			}
		}
	})
	for s := range segments {
		time.Sleep(time.Until(s.at)) //nolint:forbidigo // what was sent arrives, whoever has closed since
		for weather().copies() == 0 {
			time.Sleep(retransmission) //nolint:forbidigo // as above
		}
		if len(s.bytes) > 0 {
			to.Write(s.bytes) //nolint:errcheck // the other pump finds that end closed, and closes this one
		}
	}
	to.Close() //nolint:errcheck // nobody is left to be told
}

// Gossip returns a transport whose datagrams and streams meet the weather.
func (p Proxy) Gossip(inner memberlist.Transport) memberlist.Transport { return gossip{inner, p} }

type gossip struct {
	memberlist.Transport

	proxy Proxy
}

// WriteTo implements memberlist.Transport.
func (g gossip) WriteTo(datagram []byte, address string) (time.Time, error) {
	weather, now := g.proxy(address).Out, time.Now()
	kept := slices.Clone(datagram)
	for range weather.copies() {
		at, _ := new(queue).arrival(weather, len(kept), now)
		time.AfterFunc(at.Sub(now), func() { g.Transport.WriteTo(kept, address) }) //nolint:errcheck // it is lost, as datagrams are
	}
	return now, nil
}

// DialTimeout implements memberlist.Transport.
func (g gossip) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return g.proxy.Dial(ctx, address)
}
