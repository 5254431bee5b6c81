package javascript

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/doctest"
)

// The example in the JavaScript guide produces the documented output.
func TestGuide(t *testing.T) {
	const page = "../../docs/guides/javascript.md"
	dir := t.TempDir()
	for name, language := range map[string]string{"wrangler.toml": "toml", "index.js": "js"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(doctest.Blocks(t, page, language)[0]), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	doctest.Check(t, client, strings.NewReplacer("http://localhost:8787", address), doctest.Blocks(t, page, "console")[0])
}
