package durable

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// maxExchangeBytes limits an encoded delivery or reply.
const maxExchangeBytes = 1 << 20

// exchange sends a delivery to the owner of an object, and returns the reply.
func (s *Service) exchange(ctx context.Context, to record.Target, d *record.Delivery) (reply record.DeliveryReply, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://object/", bytes.NewReader(d.Append(nil)))
	if err != nil {
		return reply, err
	}
	r.Header.Set(requestmeta.HeaderDelivery, "1")
	defer func() {
		if p := recover(); p == http.ErrAbortHandler { //nolint:errorlint // as net/http compares it
			err = actor.ErrOutcomeUnknown
		} else if p != nil {
			panic(p)
		}
	}()
	w := &replyWriter{header: make(http.Header)}
	if err := s.cfg.Router.Dispatch(w, r, to, actor.SocketID{}); err != nil {
		return reply, err
	}
	if reply, err = record.DecodeDeliveryReply(w.body); err != nil || reply.Done > uint64(len(d.Calls)) {
		return record.DeliveryReply{}, errors.Join(errors.New("the receiver's node sent an invalid reply"), err)
	}
	s.awaitClock(ctx, reply.Time)
	return reply, nil
}

// replyWriter collects a response.
type replyWriter struct {
	header http.Header
	body   []byte
}

func (w *replyWriter) Header() http.Header { return w.header }
func (w *replyWriter) WriteHeader(int)     {}
func (w *replyWriter) Flush()              {}

func (w *replyWriter) Write(p []byte) (int, error) {
	if len(w.body)+len(p) > maxExchangeBytes {
		return 0, http.ErrContentLength
	}
	w.body = append(w.body, p...)
	return len(p), nil
}

// Serve answers a request for which requestmeta.IsDelivery is true. If it returns an error, it has written
// nothing, and the request may be sent again.
func (s *Service) Serve(w http.ResponseWriter, r *http.Request, target record.Target) error {
	ctx := r.Context()
	ownership, err := s.cfg.Committer.Ownership(target.ID)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, maxExchangeBytes))
	if err != nil {
		return fmt.Errorf("%w: %w", actor.ErrBody, err)
	}
	d, err := record.DecodeDelivery(body)
	if err != nil {
		return err
	}
	var reply record.DeliveryReply
	if d.Op == record.DeliveryQuery {
		reply.Pending, err = s.hasCalls(ctx, target.ID, ownership, d)
	} else {
		reply, err = s.receive(ctx, target, ownership, d, len(body))
	}
	if err != nil {
		return err
	}
	reply.Time = s.cfg.Now().UnixNano()
	_, _ = w.Write(reply.Append(nil)) // if the sender has left, it asks again
	return nil
}

// maxSkew is the largest difference between two clocks that awaitClock waits out.
const maxSkew = time.Second

// awaitClock waits until this node's clock has reached a time from another node. An effect then has a later
// time in the log than its cause, so a restore to any point in time contains no effect without its cause.
func (s *Service) awaitClock(ctx context.Context, nanoseconds int64) {
	if ahead := time.Unix(0, nanoseconds).Sub(s.cfg.Now()); ahead > 0 && ahead <= maxSkew {
		select {
		case <-time.After(ahead):
		case <-ctx.Done():
		}
	}
}
