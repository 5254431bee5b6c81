package admin

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
)

// A truncated export must not look complete.
func TestStreamErrorAbortsResponse(t *testing.T) {
	server := httptest.NewServer(Handler(func(*http.Request) (any, error) {
		return StreamingResult(func(w http.ResponseWriter, _ *http.Request) error {
			w.Write(make([]byte, 1<<16))
			return errors.New("on purpose")
		}), nil
	}, slog.New(slog.DiscardHandler)))
	defer server.Close()
	response, err := server.Client().Get(server.URL)
	if err == nil {
		defer response.Body.Close()
		_, err = io.ReadAll(response.Body)
	}
	if err == nil {
		t.Error("the response has a regular end")
	}
}
