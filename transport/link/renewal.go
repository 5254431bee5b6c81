package link

import (
	"log/slog"
	"time"
)

// lookPause is how often the files of a key are looked at.
const lookPause = 2 * time.Second

// renewal takes over what is new in the files of a key.
//
// It reads them, since neither times nor inodes tell of every way in which files are
// replaced: renamed over, written in place, or behind a link that turns, as with
// volumes of Kubernetes. What is new counts only when two looks have seen the same:
// the first one may have come while they were being written, or between two of them.
type renewal struct {
	// Fixed after newRenewal.
	key *Key
	log *slog.Logger

	// Owned by run.
	seen fileContent // by the look before
	told fileContent // of which the log says that it cannot be used

	rotating bool // new cluster keys are in use, and the step is not reported yet
}

func newRenewal(key *Key, log *slog.Logger) *renewal {
	return &renewal{key: key, log: log}
}

func (r *renewal) run(stop <-chan struct{}) {
	ticker := time.NewTicker(lookPause)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			r.look()
		case <-stop:
			return
		}
	}
}

func (r *renewal) look() {
	defer r.finishRotation()
	content := r.key.files.read()
	settled := content == r.seen
	r.seen = content
	if content == r.key.current.Load().content {
		r.told = fileContent{}
		r.key.refused.Store(false)
		return
	}
	if !settled {
		return
	}
	// What was refused is tried again: it may become valid later.
	credentials, err := content.credentials(r.key.files.Host)
	if err == nil {
		err = r.key.use(credentials)
	}
	if err != nil {
		r.refuse(content, err)
		return
	}
	r.told = fileContent{}
	r.key.refused.Store(false)
	if r.key.files.ClusterKey != "" {
		r.rotating = true
		return
	}
	r.log.Info("the internal certificate is renewed", "file", r.key.files.Certificate, "expires", credentials.expires)
}

// finishRotation reports new cluster keys once stored data no longer needs the previous ones.
func (r *renewal) finishRotation() {
	if !r.rotating {
		return
	}
	if r.key.reencrypt != nil {
		if err := r.key.reencrypt(); err != nil {
			r.log.Warn("key rotation step not finished: secrets are not re-encrypted yet; retrying", "error", err)
			return
		}
	}
	r.rotating = false
	fingerprints := r.key.current.Load().fingerprints()
	r.log.Info("the cluster's keys have changed", "file", r.key.files.ClusterKey, "accepted", fingerprints, "used", fingerprints[0])
}

// refuse keeps what is in use, and says so once for each content of the files.
func (r *renewal) refuse(content fileContent, err error) {
	r.key.refused.Store(true)
	if content == r.told {
		return
	}
	r.told = content
	if r.key.files.ClusterKey != "" {
		r.log.Error("what is new in the file of the cluster's key cannot be used; the old one is kept",
			"error", err, "file", r.key.files.ClusterKey)
		return
	}
	r.log.Error("what is new in the files of the internal certificate cannot be used; the old one is kept",
		"error", err, "file", r.key.files.Certificate, "expires", r.key.Expires())
}
