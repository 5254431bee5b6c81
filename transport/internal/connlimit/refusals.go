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
	// logInterval is the minimum time between log lines for one address.
	refusalPause = time.Minute
	// maxTracked limits the tracked addresses. All others share one entry.
	maxRefused = 1024
	// An address is throttled above rejectionRate rejections per second, after a burst.
	refusalRate  = 10
	refusalBurst = 50
)

// RejectionLog counts rejections and logs at most one per address per minute, with the number of
// suppressed lines.
type Refusals struct {
	log     *slog.Logger
	level   slog.Level
	message string
	count   func()

	mu        sync.Mutex // guards addresses
	addresses map[netip.Addr]*refused
}

type refused struct {
	told time.Time
	more int
	rate *rate.Limiter
}

// NewRejectionLog returns a log for one message. count, if not nil, is called for every rejection.
func NewRefusals(log *slog.Logger, level slog.Level, message string, count func()) *Refusals {
	if count == nil {
		count = func() {}
	}
	return &Refusals{log: log, level: level, message: message, count: count, addresses: make(map[netip.Addr]*refused)}
}

// Record counts a rejection of peer (host:port), and logs it with args unless the line is
// suppressed.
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

// Throttled reports whether peer has exceeded the rejection rate.
func (r *Refusals) Often(peer string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	of, ok := r.addresses[ClientAddress(ParseAddress(peer))]
	if !ok {
		of, ok = r.addresses[netip.Addr{}]
	}
	return ok && of.rate.Tokens() < 1
}

// due reports whether to log now, and how many lines were suppressed.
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

// forgetLocked removes inactive addresses.
func (r *Refusals) forgetLocked(now time.Time) {
	for address, of := range r.addresses {
		if now.Sub(of.told) >= 2*refusalPause {
			delete(r.addresses, address)
		}
	}
}
