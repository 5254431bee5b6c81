package auth

import (
	"bytes"
	"context"
	"time"
)

// watchInterval is how soon open sockets are checked after a file has been reloaded.
const watchInterval = time.Second

// policyWatcher applies the cluster's revocation list, and notices changes that can invalidate
// grants. One goroutine owns it.
type policyWatcher struct {
	service *Service
	source  RevocationSource

	wake        <-chan struct{} // from source; nil before the first update
	revocations []byte
	rules       *Rules
	apiKeys     *apiKeys
}

func (w *policyWatcher) run(ctx context.Context, changed func()) {
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	for {
		select {
		case <-w.wake:
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if w.update() {
			changed()
		}
	}
}

// update reports whether anything has changed since the last call.
func (w *policyWatcher) update() (changed bool) {
	s, first := w.service, w.wake == nil
	var stored []byte
	if stored, w.wake = w.source(); first || !bytes.Equal(stored, w.revocations) {
		w.revocations, changed = stored, true
		if list, err := DecodeRevocations(stored); err == nil {
			s.revocations.Store(&list)
		} else {
			s.revocations.Store(nil)
			s.log.Error("cannot read the revocation list; rejecting all credentials", "error", err)
		}
	}
	if now := s.rules(); now != w.rules {
		w.rules, changed = now, true
		s.log.Info("reachable without credentials", "listener", "public", "rules", now.Anonymous())
	}
	if s.apiKeys != nil {
		if now := s.apiKeys.Get(); now != w.apiKeys {
			w.apiKeys, changed = now, true
		}
	}
	return changed
}
