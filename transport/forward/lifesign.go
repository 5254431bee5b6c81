package forward

import (
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// A frozen process keeps its connections, and its kernel keeps accepting data. Any request sent to
// it has an unknown outcome. A peer that may be frozen is therefore probed before it gets a
// request.

const (
	// probeWait is how long a peer may stay silent before it is probed, and how long the probe may
	// take before the peer counts as unresponsive.
	signWait = 100 * time.Millisecond
	// probeTimeout is the time after which a probe is repeated on another connection.
	signLimit = time.Second
	// probeRequest is handled by net/http itself.
	signQuestion = "OPTIONS * HTTP/1.1\r\nHost: node\r\n\r\n"
)

var errSilent = errors.New("transport: liveness probe timed out")

// peerLiveness tracks whether a peer is responding.
type lifeSigns struct {
	epoch time.Time    // base of awaitingSince; in the past, so no offset is 0
	owes  atomic.Int64 // time of the first send since the last received byte; 0 if none

	mu       sync.Mutex // guards probe
	question *question  // nil unless one is running
}

// livenessProbe runs until the peer responds or turns out to be unreachable.
type question struct {
	asked time.Time
	over  chan struct{}
	err   error // valid after done is closed
}

func newLifeSigns() *lifeSigns { return &lifeSigns{epoch: time.Now().Add(-1)} }

func (s *lifeSigns) sent() {
	if s.owes.Load() == 0 {
		s.owes.CompareAndSwap(0, int64(time.Since(s.epoch)))
	}
}

func (s *lifeSigns) heard() {
	if s.owes.Load() != 0 {
		s.owes.Store(0)
	}
}

// overdue reports whether the peer has been silent for long enough to be probed.
func (s *lifeSigns) overdue() bool {
	owes := s.owes.Load()
	return owes != 0 && time.Since(s.epoch)-time.Duration(owes) >= signWait
}

// expired reports whether the state can be discarded.
func (s *lifeSigns) old() bool {
	owes := s.owes.Load()
	return owes == 0 || time.Since(s.epoch)-time.Duration(owes) >= idleTime
}

// checkAlive returns nil if the node is responsive. It probes only if the node is overdue or force
// is set.
func (p *Client) awake(ctx context.Context, node string, sure bool) error {
	signs := p.pool.signsOf(node)
	if !sure && !signs.overdue() {
		return nil
	}
	q := p.ask(node, signs)
	limit := time.NewTimer(signWait - time.Since(q.asked))
	defer limit.Stop()
	select {
	case <-q.over:
		return q.err
	case <-limit.C:
		return errSilent
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// unresponsive is the non-blocking form of checkAlive. It starts a probe if needed, and reports
// whether that probe has been running for probeWait.
func (p *Client) silent(node string, sure bool) bool {
	signs := p.pool.signsOf(node)
	return (sure || signs.overdue()) && time.Since(p.ask(node, signs).asked) >= signWait
}

// startProbe returns the running probe, or starts one.
func (p *Client) ask(node string, signs *lifeSigns) *question {
	signs.mu.Lock()
	defer signs.mu.Unlock()
	if signs.question != nil {
		return signs.question
	}
	q := &question{asked: time.Now(), over: make(chan struct{})}
	signs.question = q
	p.senders.Go(func() {
		q.err = errSilent
		for errors.Is(q.err, errSilent) {
			q.err = p.exchangeSign(node)
		}
		signs.mu.Lock()
		signs.question = nil
		signs.mu.Unlock()
		close(q.over)
	})
	return q
}

// probeOnce sends one probe. It returns errUnresponsive if the probe should be repeated.
func (p *Client) exchangeSign(node string) error {
	ctx, cancel := context.WithTimeout(p.ctx, signLimit)
	defer cancel()
	conn, err := p.pool.take(ctx, node)
	if err == nil {
		unwatch := context.AfterFunc(ctx, conn.interrupt)
		err = conn.askSign()
		if unwatch() && err == nil && conn.silent() {
			p.pool.put(conn)
		} else {
			conn.drop()
		}
	}
	if err != nil && ctx.Err() != nil && p.ctx.Err() == nil {
		return errSilent
	}
	return err
}

func (c *peerConn) askSign() error {
	c.limit = headBytes
	c.signs.sent()
	if _, err := c.Conn.Write([]byte(signQuestion)); err != nil {
		return err
	}
	resp, err := http.ReadResponse(c.reader, &http.Request{Method: http.MethodOptions})
	if err != nil {
		return err
	}
	c.limit = math.MaxInt64
	_, err = io.Copy(io.Discard, resp.Body)
	return errors.Join(err, resp.Body.Close())
}
