package link

import (
	"log/slog"
	"time"
)

const lookPause = 2 * time.Second

// reloader polls credential files for changes.
//
// It compares contents, because timestamps and inodes miss some kinds of replacement, such as the
// symlink swap of a Kubernetes volume. New content must be seen twice in a row, in case the first
// poll caught a partial update.
type renewal struct {
	key *Key
	log *slog.Logger

	// Owned by run.
	seen fileContent // at the previous poll
	told fileContent // invalid content that has been logged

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
	// Invalid content is retried, because a certificate may become valid later.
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
	r.log.Info("peer certificate reloaded", "file", r.key.files.Certificate, "expires", credentials.expires)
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
	r.log.Info("cluster keys reloaded", "file", r.key.files.ClusterKey, "accepted", fingerprints, "used", fingerprints[0])
}

// reportFailure logs an error once for each distinct content.
func (r *renewal) refuse(content fileContent, err error) {
	r.key.refused.Store(true)
	if content == r.told {
		return
	}
	r.told = content
	if r.key.files.ClusterKey != "" {
		r.log.Error("invalid cluster key file; keeping the previous keys",
			"error", err, "file", r.key.files.ClusterKey)
		return
	}
	r.log.Error("invalid peer certificate files; keeping the previous certificate",
		"error", err, "file", r.key.files.Certificate, "expires", r.key.Expires())
}
