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
	// probeWait is how long a peer may stay silent before it is probed. A peer that does not answer
	// the probe within another probeWait counts as unresponsive.
	probeWait = 100 * time.Millisecond
	// probeTimeout is the time after which a probe is repeated on another connection.
	probeTimeout = time.Second
	// probeRequest is answered by the peer's net/http server, without calling a handler.
	probeRequest = "OPTIONS * HTTP/1.1\r\nHost: node\r\n\r\n"
)

var errUnresponsive = errors.New("transport: liveness probe timed out")

// peerLiveness tracks whether a peer is responding.
type peerLiveness struct {
	epoch         time.Time    // time from which awaitingSince is measured; earlier than any send
	awaitingSince atomic.Int64 // when the oldest unanswered send happened; 0 if none

	mu    sync.Mutex     // guards probe
	probe *livenessProbe // nil unless one is running
}

// livenessProbe runs until the peer responds or turns out to be unreachable.
type livenessProbe struct {
	started time.Time
	done    chan struct{}
	err     error // valid after done is closed
}

func newPeerLiveness() *peerLiveness { return &peerLiveness{epoch: time.Now().Add(-1)} }

func (s *peerLiveness) sent() {
	if s.awaitingSince.Load() == 0 {
		s.awaitingSince.CompareAndSwap(0, int64(time.Since(s.epoch)))
	}
}

func (s *peerLiveness) received() {
	if s.awaitingSince.Load() != 0 {
		s.awaitingSince.Store(0)
	}
}

// overdue reports whether the peer has been silent for long enough to be probed.
func (s *peerLiveness) overdue() bool {
	since := s.awaitingSince.Load()
	return since != 0 && time.Since(s.epoch)-time.Duration(since) >= probeWait
}

// expired reports whether s can be discarded: no reply is pending, or the wait exceeded idleTime.
func (s *peerLiveness) expired() bool {
	since := s.awaitingSince.Load()
	return since == 0 || time.Since(s.epoch)-time.Duration(since) >= idleTime
}

// checkAlive returns nil if the node is responsive. It sends a probe only if force is set or the
// node has been silent for probeWait.
func (p *Client) checkAlive(ctx context.Context, node string, force bool) error {
	liveness := p.pool.livenessOf(node)
	if !force && !liveness.overdue() {
		return nil
	}
	q := p.startProbe(node, liveness)
	limit := time.NewTimer(probeWait - time.Since(q.started))
	defer limit.Stop()
	select {
	case <-q.done:
		return q.err
	case <-limit.C:
		return errUnresponsive
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// unresponsive is the non-blocking form of checkAlive. It starts a probe if needed, and reports
// whether that probe has been running for probeWait.
func (p *Client) unresponsive(node string, force bool) bool {
	liveness := p.pool.livenessOf(node)
	return (force || liveness.overdue()) && time.Since(p.startProbe(node, liveness).started) >= probeWait
}

// startProbe returns the running probe, or starts one.
func (p *Client) startProbe(node string, liveness *peerLiveness) *livenessProbe {
	liveness.mu.Lock()
	defer liveness.mu.Unlock()
	if liveness.probe != nil {
		return liveness.probe
	}
	q := &livenessProbe{started: time.Now(), done: make(chan struct{})}
	liveness.probe = q
	p.senders.Go(func() {
		q.err = errUnresponsive
		for errors.Is(q.err, errUnresponsive) {
			q.err = p.probeOnce(node)
		}
		liveness.mu.Lock()
		liveness.probe = nil
		liveness.mu.Unlock()
		close(q.done)
	})
	return q
}

// probeOnce sends one probe. It returns errUnresponsive if the probe should be repeated.
func (p *Client) probeOnce(node string) error {
	ctx, cancel := context.WithTimeout(p.ctx, probeTimeout)
	defer cancel()
	conn, err := p.pool.get(ctx, node)
	if err == nil {
		unwatch := context.AfterFunc(ctx, conn.interrupt)
		err = conn.probe()
		if unwatch() && err == nil && conn.clean() {
			p.pool.put(conn)
		} else {
			conn.drop()
		}
	}
	if err != nil && ctx.Err() != nil && p.ctx.Err() == nil {
		return errUnresponsive
	}
	return err
}

func (c *peerConn) probe() error {
	c.limit = maxHeaderBytes
	c.liveness.sent()
	if _, err := c.Conn.Write([]byte(probeRequest)); err != nil {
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
