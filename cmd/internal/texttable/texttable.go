// Package texttable prints tables with aligned columns.
package texttable

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// Table is rows of cells. The first row is the header.
type Table [][]string

// Add adds a row. An empty cell is shown as "-".
func (t *Table) Add(cells ...any) {
	row := make([]string, len(cells))
	for i, cell := range cells {
		row[i] = cmp.Or(fmt.Sprint(cell), "-")
	}
	*t = append(*t, row)
}

// Write writes the table to w.
func (t Table) Write(w io.Writer) error {
	const gap = 2
	columns := tabwriter.NewWriter(w, 0, 0, gap, ' ', 0)
	for _, row := range t {
		if _, err := fmt.Fprintln(columns, strings.Join(row, "\t")); err != nil {
			return err
		}
	}
	return columns.Flush()
}
