package backup

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	"github.com/holdfast-dev/holdfast/internal/clock"
)

// staleLogDelay is how long a backup must be too old before that is logged. After a downtime it is too
// old until the first round of shipping.
const staleLogDelay = 30 * time.Second

// Health is what the location could restore when the owner of shard 0 last read it. It is zero on other nodes.
type Health struct {
	// Checked reports that this node has read the location, or has failed to.
	Checked bool
	// RestorableUntil is a time before which every acknowledged write is in a restore of the newest data.
	// It is zero if no such time is known.
	RestorableUntil time.Time
	// LastFull is when the newest scheduled backup finished, or zero.
	LastFull time.Time
	// Problem says why RestorableUntil is zero or older than Schedule.MaxAge, and is empty otherwise.
	Problem string
}

// health holds the result of the last check, and logs its changes.
type health struct {
	// Immutable.
	now    func() clock.Reading
	maxAge time.Duration
	log    *slog.Logger

	// Owned by the caller of update.
	hadBackup bool
	staleFrom time.Time // when the problem began; zero if there is none
	warned    bool

	mu      sync.Mutex // guards the following fields
	last    Health
	lagging string // explains an old RestorableUntil
}

func (h *health) reset() {
	h.hadBackup, h.staleFrom, h.warned = false, time.Time{}, false
	h.set(Health{}, "")
}

func (h *health) set(last Health, lagging string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.last, h.lagging = last, lagging
}

// update takes the results of archive.Watcher.Check.
func (h *health) update(catalog *archive.Catalog, point *archive.Point, err error) {
	next, lagging := Health{Checked: true}, ""
	if catalog != nil && catalog.NewestScheduled() != nil {
		next.LastFull = catalog.NewestScheduled().Finished
	}
	_, damaged := errors.AsType[*archive.DamageError](err)
	switch {
	case errors.Is(err, archive.ErrNoBackup):
		next.Problem = "the backup location has no complete backup"
	case damaged:
		next.Problem = fmt.Sprintf("the newest backup cannot be restored: %v", err)
	case err != nil:
		next.Problem = fmt.Sprintf("the backup location cannot be read: %v", err)
	case point.Misdated:
		next.Problem = "the newest backup was dated by a clock that was ahead"
	default:
		next.RestorableUntil, lagging, h.hadBackup = point.Complete, point.DescribeLagging(), true
	}
	h.set(next, lagging)

	problem := h.get().Problem
	switch {
	case problem == "":
		if h.warned {
			h.log.Info("the backup is current again")
		}
		h.staleFrom, h.warned = time.Time{}, false
	case h.warned, !h.hadBackup && errors.Is(err, archive.ErrNoBackup): // a failure of the first backup is logged by itself
	case next.Problem != "", !h.staleFrom.IsZero() && time.Since(h.staleFrom) >= staleLogDelay:
		h.log.Warn("a restore would lack recent writes", "reason", problem)
		h.warned = true
	case h.staleFrom.IsZero():
		h.staleFrom = time.Now()
	}
}

func (h *health) get() Health {
	h.mu.Lock()
	last, lagging := h.last, h.lagging
	h.mu.Unlock()
	if age := h.now().Earliest.Sub(last.RestorableUntil); !last.RestorableUntil.IsZero() && age > h.maxAge {
		if last.Problem = fmt.Sprintf("the backup lacks the writes of the last %v", age.Round(time.Second)); lagging != "" {
			last.Problem += ": " + lagging
		}
	}
	return last
}
