package history

import (
	"slices"
	"sync"
	"time"
)

// Op is a read or write as its client observed it.
type Op struct {
	Object   string
	Token    string // identifies a write; empty for increments and reads
	Started  time.Time
	Ended    time.Time // zero if the outcome is unknown
	Number   int64     // the number assigned to a write, or the highest number that a read saw; 0 if unknown
	Read     bool
	Rejected bool // the operation was certainly not applied
}

// Acknowledged reports whether the client received a successful response.
func (o Op) Acknowledged() bool { return !o.Ended.IsZero() }

// History records operations. The zero value is ready to use, and is safe for concurrent use.
type History struct {
	mu  sync.Mutex // guards the following field
	ops []Op
}

// Begin records the start of a write and returns its index. The outcome is unknown until End or
// Reject is called.
func (h *History) Begin(object, token string) int {
	return h.begin(Op{Object: object, Token: token})
}

// BeginRead records the start of a read and returns its index.
func (h *History) BeginRead(object string) int {
	return h.begin(Op{Object: object, Read: true})
}

func (h *History) begin(o Op) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	o.Started = time.Now()
	h.ops = append(h.ops, o)
	return len(h.ops) - 1
}

// End records that operation i was acknowledged with the given number.
func (h *History) End(i int, number int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops[i].Number, h.ops[i].Ended = number, time.Now()
}

// Reject records that operation i was certainly not applied.
func (h *History) Reject(i int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops[i].Rejected = true
}

// Copy returns the operations recorded so far.
func (h *History) Copy() []Op {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.ops)
}

// ByObject groups operations by object and omits rejected ones.
func ByObject(ops []Op) map[string][]Op {
	objects := make(map[string][]Op)
	for _, o := range ops {
		if !o.Rejected {
			objects[o.Object] = append(objects[o.Object], o)
		}
	}
	return objects
}
