package javascript

import (
	"os"
	"path/filepath"
	"testing"
)

func TestWorkersAreInUTC(t *testing.T) {
	dir := t.TempDir()
	writeProject(t, dir, `export class Counter {}
export default { fetch() { return new Response(new Date(0).getHours() + " " + new Date(0).getTimezoneOffset()) } }`)
	t.Setenv("TZ", "America/New_York")
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	if got := get(t, address+"/"); got != "0 0" {
		t.Errorf("midnight in UTC is %q, want hour 0 with an offset of 0", got)
	}
	if _, err := os.Stat(filepath.Join(dir, ".holdfast", ".gitignore")); err != nil {
		t.Error(err)
	}
}
