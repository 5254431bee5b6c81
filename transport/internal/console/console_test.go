package console

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"testing"
)

// Following the references from / reaches every file, and none of them leaves the origin.
func TestFilesAreServedAndSelfContained(t *testing.T) {
	mux := http.NewServeMux()
	if err := Register(mux); err != nil {
		t.Fatal(err)
	}
	reference := regexp.MustCompile(`(?:src=|href=|from |import )"([^"#]+)"`)
	seen := map[string]bool{"/": true}
	for queue := []string{"/"}; len(queue) > 0; queue = queue[1:] {
		response := httptest.NewRecorder()
		mux.ServeHTTP(response, httptest.NewRequest(http.MethodGet, queue[0], nil))
		h := response.Header()
		if response.Code != http.StatusOK || h.Get("Content-Type") == "" || h.Get("Content-Security-Policy") != policy {
			t.Fatalf("GET %s = %d %v, want 200 with a type and the policy", queue[0], response.Code, h)
		}
		for _, match := range reference.FindAllStringSubmatch(response.Body.String(), -1) {
			if target := path.Join(path.Dir(queue[0]), match[1]); !seen[target] {
				seen[target], queue = true, append(queue, target)
			}
		}
	}
	if files, err := fs.ReadDir(static, "static"); err != nil || len(files) != len(seen) {
		t.Errorf("the page uses %d of %d files: %v, %v", len(seen), len(files), seen, err)
	}
}

// Browsers without Trusted Types rely on the scripts never parsing text as HTML or code.
func TestScriptsDoNotParseText(t *testing.T) {
	sinks := regexp.MustCompile(`innerHTML|outerHTML|insertAdjacentHTML|setHTML|srcdoc|document\.write|` +
		`DOMParser|ContextualFragment|\beval\b|new Function`)
	names, err := fs.Glob(static, "static/*.js")
	if err != nil || len(names) == 0 {
		t.Fatalf("scripts = %v, %v", names, err)
	}
	for _, name := range names {
		if source, err := static.ReadFile(name); err != nil || sinks.Match(source) {
			t.Errorf("%s uses %s (error %v)", name, sinks.Find(source), err)
		}
	}
}
