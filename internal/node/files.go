package node

import (
	"log/slog"
	"sync"

	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/reload"
)

// listenerFiles holds the files of the public and admin listeners, and reloads them on change. A
// field is nil if its file is not configured.
type listenerFiles struct {
	httpCertificate, adminCertificate *reload.Certificate
	adminTokens                       *reload.Files[admin.Tokens]
	all                               []reload.Source

	stop     chan struct{}
	watching sync.WaitGroup
}

func loadListenerFiles(cfg *Config) (_ *listenerFiles, err error) {
	f := &listenerFiles{stop: make(chan struct{})}
	if f.httpCertificate, err = f.loadCertificate("HTTP.TLS.Cert", "public certificate", cfg.Public); err != nil {
		return nil, err
	}
	if f.adminCertificate, err = f.loadCertificate("AdminTLS.Cert", "admin certificate", cfg.Admin); err != nil {
		return nil, err
	}
	if cfg.AdminTokensFile != "" {
		if f.adminTokens, err = reload.LoadGrants("admin tokens", admin.ParseTokens, cfg.AdminTokensFile); err != nil {
			return nil, configError("AdminTokensFile", "cannot be used: %w", err)
		}
		f.all = append(f.all, f.adminTokens)
	}
	return f, nil
}

func (f *listenerFiles) loadCertificate(field, name string, files Listener) (*reload.Certificate, error) {
	if files.Cert == "" {
		return nil, nil
	}
	certificate, err := reload.LoadCertificate(name, files.Cert, files.Key)
	if err != nil {
		return nil, configError(field, "cannot be used: %w", err)
	}
	f.all = append(f.all, certificate)
	return certificate, nil
}

// watch reloads the files until close.
func (f *listenerFiles) watch(log *slog.Logger) {
	for _, source := range f.all {
		f.watching.Go(func() { source.Watch(f.stop, log) })
	}
}

func (f *listenerFiles) close() {
	close(f.stop)
	f.watching.Wait()
}

// scheme returns the URL scheme of a listener.
func (f Listener) scheme() string {
	if f.Cert != "" {
		return "https"
	}
	return "http"
}
