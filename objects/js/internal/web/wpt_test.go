package web

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
)

// wptResult is the result of one web-platform-test.
type wptResult struct {
	Name    string
	Status  int // 0: passed
	Message string
}

const harnessAfter = `
globalThis.location = new URL('http://web-platform.test:8000/FILE');
globalThis.window = globalThis;
globalThis.GLOBAL = {isWindow: () => false, isWorker: () => true, isShadowRealm: () => false};
{
	const [realFetch, RealRequest, absolute] = [fetch, Request, (i) => typeof i === 'string' ? new URL(i, location.href).href : i];
	globalThis.fetch = (i, init) => realFetch(absolute(i), init);
	globalThis.Request = class Request extends RealRequest { constructor(i, init) { super(absolute(i), init); } };
}
setup({explicit_done: true});
globalThis.platformResults = new Promise((resolve) => add_completion_callback((tests, status) => resolve(JSON.stringify(
	[{Name: '(file)', Status: status.status, Message: status.message ?? ''},
	...tests.map((t) => ({Name: t.name, Status: t.status, Message: t.message ?? ''}))]))));
`

// runWPTFile runs one test file in a worker-like scope and returns its results.
func runWPTFile(tb testing.TB, prelude *Prelude, root, file string) ([]wptResult, error) {
	tb.Helper()
	w := newTestHostWith(tb, prelude)
	w.fetch = handlerTransport{http.FileServer(http.Dir(root))}
	scripts, err := wptScripts(root, file)
	if err != nil {
		return nil, err
	}
	harness, err := os.ReadFile(filepath.Join(root, "resources/testharness.js"))
	if err != nil {
		return nil, err
	}
	all := append([]string{string(harness), strings.Replace(harnessAfter, "FILE", file, 1)}, scripts...)
	for i, script := range append(all, "done()") {
		result, err := w.vm.Eval(fmt.Sprintf("%s:%d", file, i), script)
		if err != nil {
			return nil, err
		}
		result.Free()
	}
	promise, err := w.vm.Eval("results", "platformResults")
	if err != nil {
		return nil, err
	}
	value, err := w.settle(promise)
	if err != nil {
		return nil, err
	}
	var results []wptResult
	return results, json.Unmarshal([]byte(value.Text()), &results)
}

// handlerTransport serves requests in memory.
type handlerTransport struct{ http.Handler }

func (s handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	recorder := httptest.NewRecorder()
	s.ServeHTTP(recorder, r)
	response := recorder.Result()
	response.Request = r
	return response, nil
}

// wptScripts returns the sources of a test file's META dependencies, followed by its own.
func wptScripts(root, file string) ([]string, error) {
	source, err := os.ReadFile(filepath.Join(root, file))
	if err != nil {
		return nil, err
	}
	var scripts []string
	load := func(name string) error {
		if strings.Contains(name, "/resources/testharness") {
			return nil
		}
		if !strings.HasPrefix(name, "/") {
			name = path.Join(path.Dir(file), name)
		}
		text, err := os.ReadFile(filepath.Join(root, name))
		scripts = append(scripts, string(text))
		return err
	}
	for _, match := range regexp.MustCompile(`(?m)^// META: script=(.*)$`).FindAllStringSubmatch(string(source), -1) {
		if err := load(strings.TrimSpace(match[1])); err != nil {
			return nil, err
		}
	}
	return append(scripts, string(source)), nil
}

var wpt = flag.String("wpt", "", "run the web-platform-tests in this `directory`")

// TestWPT runs the files listed in testdata/wpt-expected.txt in virtual time and compares the
// numbers of passes and failures. An unexpected pass is also an error.
func TestWPT(t *testing.T) {
	if *wpt == "" {
		t.Skip("run with make wpt")
	}
	if _, err := os.Stat(filepath.Join(*wpt, "resources/testharness.js")); err != nil {
		t.Fatalf("%v: run make wpt WPT=DIR; testdata/README.md describes the directory", err)
	}
	prelude, err := Compile()
	if err != nil {
		t.Fatal(err)
	}
	table, err := os.ReadFile("testdata/wpt-expected.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(table)) {
		var file string
		var wantPassed, wantFailed int
		if strings.HasPrefix(line, "#") {
			continue
		}
		if _, err := fmt.Sscan(line, &file, &wantPassed, &wantFailed); err != nil {
			t.Fatalf("wpt-expected.txt: %q: %v", line, err)
		}
		t.Run(file, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				passed, failed := countWPTResults(t, prelude, *wpt, file)
				if passed != wantPassed || len(failed) != wantFailed {
					t.Errorf("%d pass and %d fail, want %d and %d:\n\t%s", passed, len(failed), wantPassed, wantFailed, strings.Join(failed, "\n\t"))
				}
			})
		})
	}
}

func countWPTResults(t *testing.T, prelude *Prelude, root, file string) (passed int, failed []string) {
	t.Helper()
	results, err := runWPTFile(t, prelude, root, file)
	if err != nil {
		first, _, _ := strings.Cut(err.Error(), "\n")
		return 0, []string{first}
	}
	for _, result := range results[1:] {
		if result.Status == 0 {
			passed++
			continue
		}
		failed = append(failed, fmt.Sprintf("%q: %s", result.Name, result.Message))
	}
	return passed, failed
}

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
