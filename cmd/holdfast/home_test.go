package main

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/objects"
	"github.com/holdfast-dev/holdfast/transport"
)

// The index page shows a working example request for each class.
func TestIndexPageExamples(t *testing.T) {
	m := newTestNode(t)
	m.start()
	client := newClient(t, nil)
	call := func(method, path, body string) (int, string) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, m.url+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		resp, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		result, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return resp.StatusCode, string(result)
	}
	_, result := call("GET", "/", "")
	var home struct{ Classes []transport.ClassIntro }
	if err := json.Unmarshal([]byte(result), &home); err != nil || len(home.Classes) != len(objects.Classes()) {
		t.Fatalf("GET / = %s, %v, want %d classes", result, err, len(objects.Classes()))
	}
	for _, class := range home.Classes {
		if class.About == "" || class.Try == nil {
			t.Errorf("%s has no description or example", class.Name)
			continue
		}
		if status, result := call(class.Try.Method, class.Try.Path, class.Try.Body); status != http.StatusOK {
			t.Errorf("%+v = %d %s, want 200", class.Try, status, result)
		}
	}
}
