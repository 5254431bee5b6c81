package adminapi

import (
	"log/slog"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/health"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

func TestEndpointsAreDocumented(t *testing.T) {
	text, err := os.ReadFile("../../docs/operations/operating.md")
	if err != nil {
		t.Fatal(err)
	}
	for pattern := range new(API).Handlers(nil) {
		if !strings.Contains(string(text), "`"+pattern+"`") {
			t.Errorf("docs/operations/operating.md does not have %q", pattern)
		}
	}
}

// While a node waits for its peers, only GET /node succeeds.
func TestEndpointsDuringStartup(t *testing.T) {
	api := &API{Health: health.NewMonitor(nil, slog.New(slog.DiscardHandler))}
	for pattern, operation := range api.Handlers(nil) {
		method, path, _ := strings.Cut(pattern, " ")
		request, err := http.NewRequestWithContext(t.Context(), method, "http://node"+path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		response, err := operation(request)
		if pattern == "GET /node" {
			if v, ok := response.(admin.NodeStatus); !ok || err != nil || v.Live != "ok" || !strings.Contains(v.Ready, "starting") {
				t.Errorf("%s while the node starts = %+v, %v", pattern, response, err)
			}
		} else if err == nil || !strings.Contains(err.Error(), "starting") {
			t.Errorf("%s while the node starts = %+v, %v, want a starting error", pattern, response, err)
		}
	}
}
