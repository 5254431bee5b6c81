package js

import (
	"bytes"
	"net/http"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// file answers a request of the program by the static files, which are in memory.
func (v *vm) file(args arguments) (engine.Value, error) {
	if v.turn == nil || v.turn.party == nil {
		return engine.Undefined(), &engine.Error{Name: "Error", Message: global}
	}
	r, err := v.fetchRequest(args.at(0), args.at(1))
	if err != nil {
		return engine.Undefined(), err
	}
	defer r.Body.Close()
	w := kept{header: make(http.Header), status: http.StatusOK}
	v.script.files.ServeHTTP(&w, r)
	return v.web.NewResponse(&web.Response{Status: w.status, Header: w.header, Body: web.Body{Bytes: w.body.Bytes()}})
}

// kept is a response that stays in memory.
type kept struct {
	header http.Header
	status int
	body   bytes.Buffer
}

// Header implements http.ResponseWriter.
func (k *kept) Header() http.Header { return k.header }

// WriteHeader implements http.ResponseWriter.
func (k *kept) WriteHeader(status int) { k.status = status }

// Write implements http.ResponseWriter.
func (k *kept) Write(p []byte) (int, error) { return k.body.Write(p) }
