package builtin

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
)

const (
	documentObjects  = 4
	editsPerDocument = 2000 // after this many edits a client moves to new documents, which keeps them small
	maxVersionLag    = 20   // an edit is based on a version up to this far behind the last one seen
)

// documentWorkload concurrently inserts text at the start of documents. The edits are based on
// outdated document versions.
type documentWorkload struct{}

func (documentWorkload) Name() string { return "documents" }

// Guarantee implements workload.GuaranteeDescriber.
func (documentWorkload) Guarantee() string {
	return "Every acknowledged edit appears in the text intact and exactly once."
}

func (documentWorkload) Run(ctx context.Context, c *workload.Client) {
	versions := make(map[string]int)
	for n := 0; c.Pace(ctx); n++ {
		object, err := c.Object(ctx, "DocumentEditor", c.Random().IntN(documentObjects)+n/editsPerDocument*documentObjects)
		if err != nil {
			return
		}
		version := max(0, versions[object]-c.Random().IntN(maxVersionLag))
		edit := fmt.Sprintf(`{"type":"insert","position":0,"content":"<%d-%d>","version":%d}`, c.Number(), n, version)
		if o := c.Do(ctx, object, post, "/operations", edit); o.OK() {
			versions[object] = decode[struct{ Version int }](o).Version
		}
	}
}

func (documentWorkload) Read(ctx context.Context, c *workload.Client) error {
	return readUsed(ctx, c, "/document")
}

func (documentWorkload) Check(recorded []workload.Op) (found []workload.Anomaly) {
	objects, opsOf := byObject(recorded)
	for _, object := range objects {
		text, read := "", false
		for _, o := range opsOf[object] {
			if o.Final && o.OK() {
				text, read = decode[struct{ Content string }](o).Content, true
			}
		}
		if !read {
			found = append(found, unreadable(object))
			continue
		}
		wrong := func(o workload.Op, format string, args ...any) {
			found = append(found, workload.Anomaly{Object: object, Ops: []int{o.Number}, Text: fmt.Sprintf(format, args...)})
		}
		rest := text
		for _, o := range opsOf[object] {
			if o.Final {
				continue
			}
			var edit struct{ Content string }
			_ = json.Unmarshal([]byte(o.Body), &edit) // encoded by Run
			switch n := strings.Count(text, edit.Content); {
			case n > 1:
				wrong(o, "edit %s appears %d times in the text", edit.Content, n)
			case n == 0 && o.OK():
				wrong(o, "the edit %s was acknowledged and is lost", edit.Content)
			}
			rest = strings.Replace(rest, edit.Content, "", 1)
		}
		if rest != "" {
			found = append(found, workload.Anomaly{Object: object, Text: fmt.Sprintf("the text has %.60q, which no client wrote", rest)})
		}
	}
	return found
}
