package connlimit

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	// refusalPause is the time between two lines about one address.
	refusalPause = time.Minute
	// maxRefused bounds the addresses that are told apart; the rest share lines.
	maxRefused = 1024
	// refusalRate is how often an address may be refused in a second, and refusalBurst
	// how often at once, before Often says so.
	refusalRate  = 10
	refusalBurst = 50
)

// Refusals writes down what strangers were refused for. They can come as often as
// they like, so each address gets one line a minute, which says how many more there
// were since the last. All are counted.
type Refusals struct {
	// Fixed after NewRefusals.
	log     *slog.Logger
	level   slog.Level
	message string
	count   func() // is called for each refusal

	mu        sync.Mutex // guards addresses
	addresses map[netip.Addr]*refused
}

// refused is what is known of an address.
type refused struct {
	told time.Time
	more int // since then
	rate *rate.Limiter
}

// NewRefusals makes one that logs message at that level. count is called for each refusal;
// nil: it is not counted.
func NewRefusals(log *slog.Logger, level slog.Level, message string, count func()) *Refusals {
	if count == nil {
		count = func() {}
	}
	return &Refusals{log: log, level: level, message: message, count: count, addresses: make(map[netip.Addr]*refused)}
}

// Note counts a refusal, and logs it with args if it is time for a line about that
// peer, which is an address with its port.
func (r *Refusals) Note(peer string, args ...any) {
	r.count()
	more, due := r.due(ClientAddress(ParseAddress(peer)), time.Now())
	if !due {
		return
	}
	line := []any{"peer", peer}
	if more > 0 {
		line = append(line, "more_since_last", more)
	}
	r.log.Log(context.Background(), r.level, r.message, append(line, args...)...) //nolint:sloglint // it is a constant where it is made
}

// Often reports whether an address has been refused more often than it may.
func (r *Refusals) Often(peer string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	of, ok := r.addresses[ClientAddress(ParseAddress(peer))]
	if !ok {
		of, ok = r.addresses[netip.Addr{}]
	}
	return ok && of.rate.Tokens() < 1
}

// due reports whether a line is due, and how many Refusals had none since the last.
func (r *Refusals) due(address netip.Addr, now time.Time) (more int, due bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	of, ok := r.addresses[address]
	if !ok && len(r.addresses) >= maxRefused {
		r.forgetLocked(now)
		if len(r.addresses) >= maxRefused {
			address = netip.Addr{}
			of, ok = r.addresses[address]
		}
	}
	if !ok {
		of = &refused{told: now, rate: rate.NewLimiter(refusalRate, refusalBurst)}
		of.rate.Allow()
		r.addresses[address] = of
		return 0, true
	}
	of.rate.Allow()
	if now.Sub(of.told) < refusalPause {
		of.more++
		return 0, false
	}
	more = of.more
	of.told = now
	of.more = 0
	return more, true
}

// forgetLocked makes room: an address that was quiet for a while begins again.
func (r *Refusals) forgetLocked(now time.Time) {
	for address, of := range r.addresses {
		if now.Sub(of.told) >= 2*refusalPause {
			delete(r.addresses, address)
		}
	}
}
