package sqlite

import (
	"fmt"
	"testing"

	"github.com/holdfast-dev/holdfast/actor/events"
)

type reportingPages struct {
	pageStore

	last string
}

func (p *reportingPages) ReportUsage(limit events.Limit, used, capacity int64) {
	p.last = fmt.Sprint(limit, " ", capacity-used)
}

// A database of 10 GiB is too large for a test, so this one writes its last page directly.
func TestDatabaseSizeIsReported(t *testing.T) {
	pages := new(reportingPages)
	_, err := (&pageFile{pages: pages}).WriteAt(make([]byte, PageBytes), MaxDatabaseBytes-PageBytes)
	if err != nil || pages.last != "database_bytes 0" {
		t.Errorf("WriteAt(last page) = %v with the report %q, want no room left", err, pages.last)
	}
}
