package connlimit

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"time"
)

const (
	// logInterval is the minimum time between log lines for one address.
	logInterval = time.Minute
	// maxTracked limits how many addresses are tracked separately. Further ones share one entry.
	maxTracked = 1024
)

// RejectionLog counts rejections and logs at most one per address per minute. Each log line
// includes the number of rejections that were not logged.
type RejectionLog struct {
	log     *slog.Logger
	level   slog.Level
	message string
	count   func()

	mu        sync.Mutex // guards addresses
	addresses map[netip.Addr]*addressLogState
}

type addressLogState struct {
	loggedAt   time.Time
	suppressed int
}

// NewRejectionLog returns a log for one message. count, if not nil, is called for every rejection.
func NewRejectionLog(log *slog.Logger, level slog.Level, message string, count func()) *RejectionLog {
	if count == nil {
		count = func() {}
	}
	return &RejectionLog{log: log, level: level, message: message, count: count, addresses: make(map[netip.Addr]*addressLogState)}
}

// Record counts a rejection of peer (host:port), and logs it with args unless the line is
// suppressed. Strings are truncated.
func (r *RejectionLog) Record(peer string, args ...any) {
	r.count()
	suppressed, due := r.due(ClientAddress(ParseAddress(peer)), time.Now())
	if !due {
		return
	}
	line := []any{"peer", peer}
	if suppressed > 0 {
		line = append(line, "suppressed", suppressed)
	}
	for _, arg := range args {
		if text, ok := arg.(string); ok {
			arg = Truncate(text)
		}
		line = append(line, arg)
	}
	r.log.Log(context.Background(), r.level, r.message, line...) //nolint:sloglint // callers pass a constant
}

// maxLoggedBytes limits each text of a client's choice in a log.
const maxLoggedBytes = 256

// Truncate shortens a text that a client has chosen, so that it can be logged.
func Truncate(text string) string {
	if len(text) <= maxLoggedBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxLoggedBytes], "") + "..."
}

// due reports whether to log now, and how many lines were suppressed.
func (r *RejectionLog) due(address netip.Addr, now time.Time) (suppressed int, due bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	state, ok := r.addresses[address]
	if !ok && len(r.addresses) >= maxTracked {
		r.forgetLocked(now)
		if len(r.addresses) >= maxTracked {
			address = netip.Addr{}
			state, ok = r.addresses[address]
		}
	}
	if !ok {
		r.addresses[address] = &addressLogState{loggedAt: now}
		return 0, true
	}
	if now.Sub(state.loggedAt) < logInterval {
		state.suppressed++
		return 0, false
	}
	suppressed = state.suppressed
	state.loggedAt = now
	state.suppressed = 0
	return suppressed, true
}

func (r *RejectionLog) forgetLocked(now time.Time) {
	for address, state := range r.addresses {
		if now.Sub(state.loggedAt) >= 2*logInterval {
			delete(r.addresses, address)
		}
	}
}
