package javascript

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"
)

// comparisonProject reports what a program can observe of its runtime. Its workerd.json has the
// observations on workerd, which `make compare-workerd` records.
const comparisonProject = "testdata/comparison"

const compatibilityPage = "../../docs/reference/compatibility.md"

var updateFlag = flag.Bool("update", false, "rewrite the table of differences in "+compatibilityPage)

// observations are texts by group and name. A group is a class, a handle or a kind of behavior.
type observations map[string]map[string]string

// difference is an entry of differences.toml.
type difference struct {
	Section, Feature, Cloudflare, Holdfast string

	Observed map[string][]string
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func readDifferences(t *testing.T) []difference {
	t.Helper()
	var file struct{ Difference []difference }
	data := readFile(t, comparisonProject+"/differences.toml")
	if err := toml.NewDecoder(bytes.NewReader(data)).DisallowUnknownFields().Decode(&file); err != nil {
		t.Fatal(err)
	}
	return file.Difference
}

// compare returns a message for each observation that differs without being listed, or the reverse.
// If a whole class is absent, only its entry in the enclosing namespace counts.
func compare(workerd, holdfast observations, differences []difference) (messages []string) {
	listed := make(map[[2]string]bool)
	for _, d := range differences {
		for group, names := range d.Observed {
			for _, name := range names {
				listed[[2]string{group, name}] = true
			}
		}
	}
	for group, theirs := range workerd {
		ours, ok := holdfast[group]
		if !ok {
			continue
		}
		either := maps.Clone(theirs)
		maps.Copy(either, ours)
		for name := range either {
			if theirs[name] == ours[name] {
				continue
			}
			if !listed[[2]string{group, name}] {
				messages = append(messages, fmt.Sprintf("%s: %s is %q, but %q on workerd", group, name, ours[name], theirs[name]))
			}
			delete(listed, [2]string{group, name})
		}
	}
	for key := range listed {
		messages = append(messages, fmt.Sprintf("%s: %s is listed, but does not differ", key[0], key[1]))
	}
	slices.Sort(messages)
	return messages
}

func TestComparison(t *testing.T) {
	dir := t.TempDir()
	linkPackages(t, dir)
	if err := os.CopyFS(dir, os.DirFS(comparisonProject)); err != nil {
		t.Fatal(err)
	}
	address, output := startDev(t, dir)
	expectLine(t, output, "comparison runs")
	var workerd, holdfast observations
	if err := json.Unmarshal(readFile(t, comparisonProject+"/workerd.json"), &workerd); err != nil {
		t.Fatal(err)
	}
	if response := get(t, address); json.Unmarshal([]byte(response), &holdfast) != nil || holdfast["globalThis"] == nil {
		t.Fatalf("the response is %.2000s", response)
	}
	if messages := compare(workerd, holdfast, readDifferences(t)); len(messages) > 0 {
		t.Errorf("fix these, or change %s/differences.toml:\n%s", comparisonProject, strings.Join(messages, "\n"))
	}
}

func TestCompareReportsUnlistedAndStale(t *testing.T) {
	got := compare(
		observations{"a": {"same": "1", "listed": "1", "changed": "1", "missing": "1"}},
		observations{"a": {"same": "1", "listed": "2", "changed": "2", "extra": "2"}},
		[]difference{{Observed: map[string][]string{"a": {"listed", "same"}}}},
	)
	want := []string{
		`a: changed is "2", but "1" on workerd`, `a: extra is "2", but "" on workerd`, `a: missing is "", but "1" on workerd`,
		"a: same is listed, but does not differ",
	}
	if !slices.Equal(got, want) {
		t.Errorf("compare = %q, want %q", got, want)
	}
}

func TestDifferencesTable(t *testing.T) {
	const header = "| Feature | Cloudflare | Holdfast |\n|---|---|---|\n"
	var table strings.Builder
	section := ""
	for _, d := range readDifferences(t) {
		if d.Section != section {
			section = d.Section
			fmt.Fprintf(&table, "| **%s** | | |\n", section)
		}
		table.WriteString(strings.ReplaceAll(fmt.Sprintf("| %s | %s | %s |\n", d.Feature, d.Cloudflare, d.Holdfast), "|  |", "| |"))
	}
	page := string(readFile(t, compatibilityPage))
	before, rest, found := strings.Cut(page, header)
	_, after, _ := strings.Cut(rest, "\n\n")
	want := before + header + table.String() + "\n" + after
	switch {
	case !found:
		t.Fatalf("%s has no table of differences", compatibilityPage)
	case *updateFlag:
		if err := os.WriteFile(compatibilityPage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	case page != want:
		t.Errorf("the table in %s differs from differences.toml: run this test with -update", compatibilityPage)
	}
}
