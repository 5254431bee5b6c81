package main

import (
	"regexp"
	"strings"
	"testing"
)

// A release build contains no injected bugs. All that remains of them is a Has method that returns false.
func TestReleaseHasNoFaults(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("builds the program")
	}
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	symbols := output(t, ".", "go", "tool", "nm", path)
	if !strings.Contains(symbols, "holdfast/cluster.Open") {
		t.Fatal("the symbols of the program do not name cluster.Open: the test finds nothing")
	}
	hasFalse := regexp.MustCompile(`/fault\.\(?\*?Set\)?\.Has\n`)
	for line := range strings.Lines(symbols) {
		if hasFalse.MatchString(line) {
			continue
		}
		if strings.Contains(line, "/fault.") || strings.Contains(line, "WithFaults") || strings.Contains(line, "rejectingProposer") {
			t.Errorf("the program contains %s", strings.TrimSpace(line))
		}
	}
}
