package transport

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestClientModule(t *testing.T) {
	get := func(etag string) *httptest.ResponseRecorder {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, clientModulePath, nil)
		r.Header.Set("If-None-Match", etag)
		if err := newClientModule().serve(w, r); err != nil {
			t.Fatal(err)
		}
		return w
	}
	w := get("")
	if !strings.HasPrefix(w.Header().Get("Content-Type"), "text/javascript") || !strings.Contains(w.Body.String(), "export class Client") {
		t.Errorf("GET = %v with %d bytes, want the module", w.Header(), w.Body.Len())
	}
	if again := get(w.Header().Get("Etag")); again.Code != http.StatusNotModified {
		t.Errorf("GET with the ETag = %d, want 304", again.Code)
	}
}
