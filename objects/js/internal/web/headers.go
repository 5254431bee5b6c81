package web

import (
	"net/http"
	"strings"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// headerText serializes headers for the prelude as alternating lines of lower-case name and value.
func headerText(h http.Header) string {
	var b strings.Builder
	for name, values := range h {
		for _, value := range values {
			if b.Len() > 0 {
				b.WriteByte('\n')
			}
			b.WriteString(strings.ToLower(name))
			b.WriteByte('\n')
			b.WriteString(fromLatin1([]byte(value)))
		}
	}
	return b.String()
}

// headerOf parses the output of headerText.
func headerOf(text string) http.Header {
	h := http.Header{}
	for text != "" {
		var name, value string
		name, text, _ = strings.Cut(text, "\n")
		value, text, _ = strings.Cut(text, "\n")
		data, _ := toLatin1(value) // the prelude accepts only Latin-1
		h.Add(name, string(data))
	}
	return h
}

// NewHeaders returns a mutable Headers object.
func (a *API) NewHeaders(h http.Header) (engine.Value, error) {
	return a.call("headersOf", a.vm.String(headerText(h)), engine.Bool(false))
}

// ReadHeaders converts a Headers object. Any other value is a TypeError.
func (a *API) ReadHeaders(v engine.Value) (http.Header, error) {
	text, err := a.call("headerText", v.Dup())
	defer text.Free()
	if err != nil {
		return nil, err
	}
	if text.IsUndefined() {
		return nil, engine.TypeError("The value is not a Headers object.")
	}
	return headerOf(text.Text()), nil
}
