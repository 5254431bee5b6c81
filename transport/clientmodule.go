package transport

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/transport/client/js"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

const clientModulePath = "/holdfast/client.js"

// clientModule serves the JavaScript client library as an ES module.
type clientModule struct{ etag string }

func newClientModule() *clientModule {
	sum := sha256.Sum256([]byte(js.Module()))
	return &clientModule{etag: `"` + hex.EncodeToString(sum[:12]) + `"`}
}

func (m *clientModule) serve(w http.ResponseWriter, r *http.Request) error {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return problem.ErrReadOnly
	}
	h := w.Header()
	h.Set("Content-Type", "text/javascript; charset=utf-8")
	h.Set("Cache-Control", "no-cache") // revalidated, because an upgrade changes the module but not its URL
	h.Set("Etag", m.etag)
	http.ServeContent(w, r, "", time.Time{}, strings.NewReader(js.Module()))
	return nil
}
