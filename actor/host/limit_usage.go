package host

import (
	"log/slog"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor/events"
)

const (
	// nearLimitPercent is the share of a limit above which its use is reported, so that operators
	// learn of a growing value or table while it still works.
	nearLimitPercent = 80
	// limitLogInterval is the shortest time between two log entries about one limit.
	limitLogInterval = time.Minute
)

func nearLimit(used, capacity int64) bool { return used*100 > capacity*nearLimitPercent }

// limitLog rate-limits the log entries about limits. The zero value is ready to use.
type limitLog struct {
	mu     sync.Mutex // guards logged; leaf lock
	logged map[events.Limit]time.Time
}

func (l *limitLog) due(limit events.Limit) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if last, ok := l.logged[limit]; ok && time.Since(last) < limitLogInterval {
		return false
	}
	if l.logged == nil {
		l.logged = make(map[events.Limit]time.Time)
	}
	l.logged[limit] = time.Now()
	return true
}

// ReportUsage counts and logs an operation that needs most of a limit of the node. used includes the
// operation, and is above capacity if it is refused.
func (h *Host) ReportUsage(limit events.Limit, used, capacity int64) {
	if nearLimit(used, capacity) {
		h.reportNearLimit(func() *slog.Logger { return h.log }, limit, used, capacity)
	}
}

// reportUsage is Host.ReportUsage for a limit of the object. It does not need act.mu.
func (act *activation) reportUsage(limit events.Limit, used, capacity int64) {
	if nearLimit(used, capacity) {
		act.host.reportNearLimit(act.log, limit, used, capacity)
	}
}

func (h *Host) reportNearLimit(log func() *slog.Logger, limit events.Limit, used, capacity int64) {
	h.events.NearLimit(limit, used > capacity)
	if h.limitLog.due(limit) {
		log().Warn("close to a limit, or above it", "limit", limit.String(), "used", used, "max", capacity)
	}
}
