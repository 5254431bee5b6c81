package deployments

import (
	"errors"
	"maps"
	"net/http"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

func TestEndpointsAreDescribed(t *testing.T) {
	handlers := new(Controller).adminHandlers()
	maps.Copy(handlers, new(ScriptHost).inspectHandlers(nil))
	for pattern, operation := range handlers {
		if operation.Summary == "" || operation.Response == nil {
			t.Errorf("%s has no summary or no response type for the OpenAPI document", pattern)
		}
	}
}

func TestStoppingNodeIsUnavailable(t *testing.T) {
	err := toAdminError(actor.ErrClosing)
	if known, ok := errors.AsType[*admin.Error](err); !ok || known.Status != http.StatusServiceUnavailable {
		t.Errorf("toAdminError = %v, want status 503", err)
	}
}
