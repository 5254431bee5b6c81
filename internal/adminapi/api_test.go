package adminapi

import (
	"log/slog"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/health"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// Every endpoint declares a role and a summary, and has a row with that role in the reference.
func TestEndpointsAreDocumented(t *testing.T) {
	text, err := os.ReadFile("../../docs/reference/admin-api.md")
	if err != nil {
		t.Fatal(err)
	}
	for pattern, operation := range new(API).Handlers(nil) {
		if operation.Role == 0 || operation.Role == admin.RoleRead && !strings.HasPrefix(pattern, "GET ") {
			t.Errorf("%s has the role %q, want a role, and more than read for a method other than GET", pattern, operation.Role)
		}
		if operation.Summary == "" {
			t.Errorf("%s has no summary for the OpenAPI document", pattern)
		}
		row := regexp.MustCompile("(?m)^\\|[^|]*`" + regexp.QuoteMeta(pattern) + "`[^|]*\\| " + operation.Role.String() + " \\|")
		if !row.Match(text) {
			t.Errorf("docs/reference/admin-api.md has no row for %q with the role %s", pattern, operation.Role)
		}
	}
}

// While a node waits for its peers, only GET /node and GET /whoami succeed.
func TestEndpointsDuringStartup(t *testing.T) {
	api := &API{Health: health.NewMonitor(nil, slog.New(slog.DiscardHandler))}
	for pattern, operation := range api.Handlers(nil) {
		method, path, _ := strings.Cut(pattern, " ")
		request, err := http.NewRequestWithContext(t.Context(), method, "http://node"+path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		response, err := operation.Do(request)
		if pattern == "GET /node" {
			if v, ok := response.(admin.NodeStatus); !ok || err != nil || v.Live != "ok" || !strings.Contains(v.Ready, "starting") {
				t.Errorf("%s while the node starts = %+v, %v", pattern, response, err)
			}
		} else if rejected := err != nil && strings.Contains(err.Error(), "starting"); rejected == (pattern == "GET /whoami") {
			t.Errorf("%s while the node starts = %+v, %v", pattern, response, err)
		}
	}
}
