package web

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// readURLTestData reads web-platform-tests data from the URL parser's Go module.
func readURLTestData(t *testing.T, name string, into any) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/nlnwa/whatwg-url").Output()
	if err != nil {
		t.Fatalf("locate the URL parser's module: %v", err)
	}
	data, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(out)), "testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(data, into); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}

func TestWPTURLParser(t *testing.T) {
	var tests []json.RawMessage
	readURLTestData(t, "urltestdata.json", &tests)
	w := newTestHost(t)
	got, err := w.run(`
		const tests = ` + string(mustJSON(t, tests)) + `;
		const failed = {};
		let total = 0;
		for (const test of tests) {
			if (typeof test === 'string') continue;
			total++;
			const name = test.input + ' against ' + (test.base ?? null);
			let url;
			try { url = new URL(test.input, test.base ?? undefined); } catch (error) {
				if (!test.failure) failed[name] = String(error);
				continue;
			}
			if (test.failure) { failed[name] = 'parsed as ' + url; continue; }
			for (const part of ['href', 'origin', 'protocol', 'username', 'password', 'host', 'hostname', 'port', 'pathname', 'search', 'hash']) {
				if (part in test && url[part] !== test[part]) failed[name] = part + ' is ' + url[part] + ', want ' + test[part];
			}
		}
		return JSON.stringify({ total, failed });`)
	checkResults(t, "urls", got, err)
}

func TestWPTURLSetters(t *testing.T) {
	var tests map[string]json.RawMessage
	readURLTestData(t, "setters_tests.json", &tests)
	w := newTestHost(t)
	got, err := w.run(`
		const failed = {};
		let total = 0;
		for (const [part, tests] of Object.entries(` + string(mustJSON(t, tests)) + `)) {
			if (part === 'comment') continue;
			for (const { href, new_value, expected } of tests) {
				total++;
				const url = new URL(href);
				url[part] = new_value;
				for (const [name, want] of Object.entries(expected)) {
					if (url[name] !== want) failed[href + ' ' + part + ' = ' + new_value] = name + ' is ' + url[name] + ', want ' + want;
				}
			}
		}
		return JSON.stringify({ total, failed });`)
	checkResults(t, "setters", got, err)
}

func mustJSON(t *testing.T, v any) []byte {
	t.Helper()
	data, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func checkResults(t *testing.T, name, got string, err error) {
	t.Helper()
	var results struct {
		Total  int
		Failed map[string]string
	}
	if err == nil {
		err = json.Unmarshal([]byte(got), &results)
	}
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	if results.Total == 0 {
		t.Errorf("%s: no test cases", name)
	}
	for input, failure := range results.Failed {
		t.Errorf("%s: %q: %s", name, input, failure)
	}
}
