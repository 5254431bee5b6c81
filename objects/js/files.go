package js

import (
	"bytes"
	"net/http"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// fetchAsset serves a request to the assets binding from the bundle's static files.
func (v *vm) fetchAsset(args arguments) (engine.Value, error) {
	if v.turn == nil || v.turn.tenant == nil {
		return engine.Undefined(), &engine.Error{Name: "Error", Message: globalScopeMessage}
	}
	r, err := v.fetchRequest(args.at(0), args.at(1))
	if err != nil {
		return engine.Undefined(), err
	}
	defer r.Body.Close()
	w := responseBuffer{header: make(http.Header), status: http.StatusOK}
	v.script.files.ServeHTTP(&w, r)
	return v.web.NewResponse(&web.Response{Status: w.status, Header: w.header, Body: web.Body{Bytes: w.body.Bytes()}})
}

// responseBuffer is an http.ResponseWriter that collects the response in memory.
type responseBuffer struct {
	header http.Header
	status int
	body   bytes.Buffer
}

// Header implements http.ResponseWriter.
func (k *responseBuffer) Header() http.Header { return k.header }

// WriteHeader implements http.ResponseWriter.
func (k *responseBuffer) WriteHeader(status int) { k.status = status }

// Write implements http.ResponseWriter.
func (k *responseBuffer) Write(p []byte) (int, error) { return k.body.Write(p) }
