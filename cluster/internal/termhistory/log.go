package termhistory

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// ErrDiverged means that a replica's data differs from that of the rest of its group.
var ErrDiverged = errors.New("cluster: the replica has diverged from its group")

// storeKey is the raft.StableStore key for the spans of truncated entries. The spans of all other
// entries are read from the log at startup, so appends write nothing extra.
const storeKey = "TermHistory"

// Config configures a Log.
type Config struct {
	// Committed is an index up to which the log is known to be committed before Raft starts.
	Committed uint64
	// Diverged is called at most once, with an error that wraps ErrDiverged, when a confirmed
	// leader presents a conflicting history. It may be nil and must not block.
	Diverged func(error)
}

// Log wraps a replica's raft.LogStore and tracks its History. It is safe for concurrent use.
type Log struct {
	raft.LogStore

	// Immutable after Open.
	stable raft.StableStore
	cfg    Config

	raft     atomic.Pointer[raft.Raft] // nil before Attach
	diverged atomic.Bool

	mu    sync.Mutex // guards the following field
	spans []Span
}

// Open reads the history of a log. From then on, all writes must go through the result.
func Open(logs raft.LogStore, stable raft.StableStore, cfg Config) (*Log, error) {
	l := &Log{LogStore: logs, stable: stable, cfg: cfg}
	if err := l.load(); err != nil {
		return nil, fmt.Errorf("cluster: read term history: %w", err)
	}
	return l, nil
}

func (l *Log) load() error {
	data, err := l.stable.Get([]byte(storeKey))
	if err != nil && err.Error() != "not found" { // raft.StableStore has no sentinel error
		return err
	}
	next := uint64(1)
	if len(data) > 0 {
		stored, err := Decode(data)
		if err != nil {
			return err
		}
		if l.spans = stored.Spans; len(l.spans) > 0 {
			next = l.spans[len(l.spans)-1].Last + 1
		}
	}
	first, err := l.FirstIndex()
	if err != nil {
		return err
	}
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	for index := max(first, next); index <= last; index++ {
		var entry raft.Log
		if err := l.GetLog(index, &entry); err != nil {
			return fmt.Errorf("entry %d: %w", index, err)
		}
		l.recordLocked(&entry)
	}
	return nil
}

// Attach connects the log to its replica, which knows the commit index.
func (l *Log) Attach(r *raft.Raft) { l.raft.Store(r) }

func (l *Log) committed() uint64 {
	if r := l.raft.Load(); r != nil {
		return max(l.cfg.Committed, r.AppliedIndex())
	}
	return l.cfg.Committed
}

// History returns the current history. It must not be called before Attach.
func (l *Log) History() History {
	// Read the commit index first: the spans up to it no longer change.
	h := History{Committed: l.committed(), LastIndex: l.raft.Load().LastIndex()}
	l.mu.Lock()
	defer l.mu.Unlock()
	h.Spans = slices.Clone(l.spans)
	return h
}

// IsMonotonic implements raft.MonotonicLogStore. It makes Raft delete the whole log after it
// installs a snapshot, so that the log never has a gap.
func (l *Log) IsMonotonic() bool { return true }

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *Log) StoreLogs(entries []*raft.Log) error {
	if err := l.LogStore.StoreLogs(entries); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, entry := range entries {
		l.recordLocked(entry)
	}
	return nil
}

func (l *Log) recordLocked(entry *raft.Log) {
	if n := len(l.spans); n > 0 && entry.Index <= l.spans[n-1].Last {
		l.spans = upTo(l.spans, entry.Index-1)
	}
	next := Span{Term: entry.Term, First: entry.Index, Last: entry.Index}
	// The entry is known to be the first of its term only if its predecessor is known.
	if n := len(l.spans); n > 0 && l.spans[n-1].Last+1 == entry.Index {
		if l.spans[n-1].Term == entry.Term {
			l.spans[n-1].Last++
			return
		}
		if !entry.AppendedAt.IsZero() {
			next.ID = uint64(entry.AppendedAt.UnixNano())
		}
	}
	if len(l.spans) == maxSpans {
		l.spans = slices.Delete(l.spans, 0, 1)
	}
	l.spans = append(l.spans, next)
}

// DeleteRange implements raft.LogStore. Before it deletes committed entries, it stores their spans.
func (l *Log) DeleteRange(first, last uint64) error {
	if committed := l.committed(); first > committed {
		l.forgetAfter(first - 1)
	} else if err := l.store(committed); err != nil {
		return err
	}
	return l.LogStore.DeleteRange(first, last)
}

func (l *Log) forgetAfter(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.spans = upTo(l.spans, index)
}

// store saves the spans up to a committed index. They stay true whatever happens to the log.
func (l *Log) store(committed uint64) error {
	l.mu.Lock()
	h := History{Spans: upTo(l.spans, committed)}
	l.mu.Unlock()
	if err := l.stable.Set([]byte(storeKey), h.Encode()); err != nil {
		return fmt.Errorf("cluster: store term history: %w", err)
	}
	return nil
}

// InstallSnapshot calls install, which replaces the log with a snapshot that ends at index and
// reports whether it succeeded. The log then takes over the history of the snapshot's sender.
func (l *Log) InstallSnapshot(sender History, index uint64, install func() bool) error {
	// The snapshot raises the commit index, which must not make the replaced entries look committed.
	l.forgetAfter(l.committed())
	if !install() || len(sender.Spans) == 0 {
		return nil
	}
	l.mu.Lock()
	l.spans = upTo(sender.Spans, index)
	l.mu.Unlock()
	return l.store(index)
}

// AdmitLeader reports whether the replica may follow the named leader of the given term. If the
// leader is confirmed and its history conflicts with the replica's, it calls Config.Diverged.
func (l *Log) AdmitLeader(name string, term uint64, leader History) bool {
	mine := l.History()
	if index := mine.Conflict(leader); index > 0 {
		if leader.Confirmed && l.diverged.CompareAndSwap(false, true) && l.cfg.Diverged != nil {
			l.cfg.Diverged(fmt.Errorf("%w: its log differs from that of the leader on %s from entry %d on", ErrDiverged, name, index))
		}
		return false
	}
	// A leader of an old term must get Raft's own rejection, which makes it step down.
	return term < l.raft.Load().CurrentTerm() || leader.mayLead(term, mine)
}

// AdmitCandidate reports whether Raft may decide on a vote for a candidate whose log ends with an
// entry of the given term.
func (l *Log) AdmitCandidate(lastTerm uint64, candidate History) bool {
	mine := l.History()
	if mine.Conflict(candidate) > 0 {
		return false
	}
	// A candidate that merely lags must get Raft's own denial, which tells it the current term.
	if at := mine.TermAt(mine.LastIndex); at == 0 || lastTerm <= at {
		return true
	}
	return !candidate.lacksCommitted(mine)
}
