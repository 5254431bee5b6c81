package deployments

import (
	"maps"
	"testing"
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
