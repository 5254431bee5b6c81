package link

import (
	"log/slog"
	"time"
)

const pollInterval = 2 * time.Second

// reloader polls credential files for changes.
//
// It compares contents, because timestamps and inodes miss some kinds of replacement, such as the
// symlink swap of a Kubernetes volume. New content must be seen twice in a row, in case the first
// poll caught a partial update.
type reloader struct {
	credentials *Credentials
	log         *slog.Logger

	// Owned by run.
	seen   fileContent // at the previous poll
	logged fileContent // invalid content that has been logged

	rotating bool // new cluster keys are in use, and the step is not reported yet
}

func newReloader(key *Credentials, log *slog.Logger) *reloader {
	return &reloader{credentials: key, log: log}
}

func (r *reloader) run(stop <-chan struct{}) {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			r.poll()
		case <-stop:
			return
		}
	}
}

func (r *reloader) poll() {
	defer r.finishRotation()
	content := r.credentials.files.read()
	settled := content == r.seen
	r.seen = content
	if content == r.credentials.current.Load().content {
		r.logged = fileContent{}
		r.credentials.reloadFailed.Store(false)
		return
	}
	if !settled {
		return
	}
	// Invalid content is retried, because a certificate may become valid later.
	credentials, err := content.parse(r.credentials.files.Host)
	if err == nil {
		err = r.credentials.install(credentials)
	}
	if err != nil {
		r.reportFailure(content, err)
		return
	}
	r.logged = fileContent{}
	r.credentials.reloadFailed.Store(false)
	if r.credentials.files.ClusterKey != "" {
		r.rotating = true
		return
	}
	r.log.Info("peer certificate reloaded", "file", r.credentials.files.Certificate, "expires", credentials.expires)
}

// finishRotation reports new cluster keys once stored data no longer needs the previous ones.
func (r *reloader) finishRotation() {
	if !r.rotating {
		return
	}
	if r.credentials.reencrypt != nil {
		if err := r.credentials.reencrypt(); err != nil {
			r.log.Warn("key rotation step not finished: secrets are not re-encrypted yet; retrying", "error", err)
			return
		}
	}
	r.rotating = false
	fingerprints := r.credentials.current.Load().fingerprints()
	r.log.Info("cluster keys reloaded", "file", r.credentials.files.ClusterKey, "accepted", fingerprints, "used", fingerprints[0])
}

// reportFailure logs an error once for each distinct content.
func (r *reloader) reportFailure(content fileContent, err error) {
	r.credentials.reloadFailed.Store(true)
	if content == r.logged {
		return
	}
	r.logged = content
	if r.credentials.files.ClusterKey != "" {
		r.log.Error("invalid cluster key file; keeping the previous keys",
			"error", err, "file", r.credentials.files.ClusterKey)
		return
	}
	r.log.Error("invalid peer certificate files; keeping the previous certificate",
		"error", err, "file", r.credentials.files.Certificate, "expires", r.credentials.Expires())
}
