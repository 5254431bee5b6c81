package netfault

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
)

// The proxy delays a stream but loses no data.
func TestProxyStreams(t *testing.T) {
	const lasts = 5 * time.Second
	for name, test := range map[string]struct {
		link LinkImpairments
		want time.Duration // round-trip time
	}{
		"clear":        {LinkImpairments{}, 0},
		"late":         {LinkImpairments{Out: Impairment{Delay: time.Second}, In: Impairment{Delay: 2 * time.Second}}, 3 * time.Second},
		"slow":         {LinkImpairments{Out: Impairment{Rate: 2}}, 2 * time.Second},
		"doubled":      {LinkImpairments{Out: Impairment{Duplicate: 1}}, 0},
		"cut outwards": {LinkImpairments{Out: Impairment{Cut: true}}, lasts},
		"lost inwards": {LinkImpairments{In: Impairment{Loss: 1}}, lasts},
	} {
		synctest.Test(t, func(t *testing.T) {
			started := time.Now()
			proxy := InProcessProxy(func(string) LinkImpairments {
				if time.Since(started) < lasts {
					return test.link
				}
				return LinkImpairments{}
			})
			far, echo := net.Pipe()
			go io.Copy(echo, echo)
			near := proxy.wrap(far, "other")
			near.Write([]byte("ping"))
			got := make([]byte, 10)
			n, err := near.Read(got)
			if took := time.Since(started); err != nil || string(got[:n]) != "ping" || took != test.want {
				t.Errorf("%s: %q, %v came back after %v, want ping after %v", name, got[:n], err, took, test.want)
			}
			near.Close()
			time.Sleep(2 * lasts) // let the proxy's goroutines exit
		})
	}
}

type recordingTransport struct {
	memberlist.Transport

	sent chan string
}

func (d recordingTransport) WriteTo(_ []byte, address string) (time.Time, error) {
	d.sent <- address
	return time.Now(), nil
}

func TestProxyGossip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		links := map[string]LinkImpairments{"cut": {Out: Impairment{Cut: true}}, "doubled": {Out: Impairment{Duplicate: 1}}}
		proxy := InProcessProxy(func(address string) LinkImpairments { return links[address] })
		for address, want := range map[string]int{"cut": 0, "clear": 1, "doubled": 2} {
			inner := recordingTransport{sent: make(chan string, 3)}
			proxy.Gossip(inner).WriteTo([]byte("x"), address)
			time.Sleep(time.Second)
			if len(inner.sent) != want {
				t.Errorf("%s: %d datagrams arrive, want %d", address, len(inner.sent), want)
			}
		}
		if _, err := proxy.Gossip(nil).DialTimeout("cut", time.Second); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("dialling across a cut: %v, want a time-out", err)
		}
	})
}
