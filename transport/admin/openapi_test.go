package admin

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

type sampleTree struct {
	ObjectRef

	Name     int          `json:"name"`
	Children []sampleTree `json:"children,omitempty"`
	Due      *time.Time   `json:"due"`
	Secret   string       `json:"-"`
}

func serveSample(t *testing.T, path string) *httptest.ResponseRecorder {
	t.Helper()
	server, err := New(Config{Metrics: prometheus.NewRegistry(), Operations: map[string]Operation{
		"GET /trees/{tree}": JSON(RoleOperate|RoleData, "Show a tree", func(r *http.Request) (sampleTree, error) {
			return sampleTree{ObjectRef: ObjectRef{ID: r.PathValue("tree")}}, nil
		}, Parameter{Name: "depth", Description: "levels"}),
	}}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	response := httptest.NewRecorder()
	server.http.Handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, path, nil))
	return response
}

func TestOperationsAreServedUnderPrefix(t *testing.T) {
	for path, want := range map[string]int{"/api/v1/trees/oak": http.StatusOK, "/trees/oak": http.StatusNotFound, "/metrics": http.StatusOK} {
		if response := serveSample(t, path); response.Code != want {
			t.Errorf("GET %s = %d, want %d", path, response.Code, want)
		}
	}
}

func TestOpenAPIDescribesOperations(t *testing.T) {
	var document any
	if err := json.Unmarshal(serveSample(t, "/api/v1/openapi.json").Body.Bytes(), &document); err != nil {
		t.Fatal(err)
	}
	compact, _ := json.Marshal(document)
	for _, want := range []string{
		`"servers":[{"url":"/api/v1"}]`,
		`"/openapi.json":{"get":`,
		`"/trees/{tree}":{"get":{"operationId":"getTreesByTree",` +
			`"parameters":[{"in":"path","name":"tree","required":true,"schema":{"type":"string"}},` +
			`{"description":"levels","in":"query","name":"depth","required":false,`,
		`"200":{"content":{"application/json":{"schema":{"$ref":"#/components/schemas/admin.sampleTree"}}}`,
		`"security":[{"token":["operate","data"]}],"summary":"Show a tree"`,
		`"admin.sampleTree":{"properties":{"children":{"items":{"$ref":"#/components/schemas/admin.sampleTree"},"type":["array","null"]},` +
			`"class":{"type":"string"},"due":{"anyOf":[{"format":"date-time","type":"string"},{"type":"null"}]},"id":{"type":"string"},` +
			`"name":{"type":"integer"}},"required":["class","due","id","name"],"type":"object"}`,
	} {
		if !strings.Contains(string(compact), want) {
			t.Errorf("the document lacks %s:\n%s", want, compact)
		}
	}
}
