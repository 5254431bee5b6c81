package javascript

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/devscript"
	"github.com/holdfast-dev/holdfast/cmd/internal/devserver"
	"github.com/holdfast-dev/holdfast/internal/deployments"
)

const wranglerFile = `name = "clicks"
main = "index.js"
compatibility_date = "2026-12-01"
[[durable_objects.bindings]]
name = "COUNTER"
class_name = "Counter"
`

// counterSource returns the source of a counter project. Its responses begin with the given word, so
// that tests can tell versions apart.
func counterSource(word string) string {
	return fmt.Sprintf(`
export class Counter {
	constructor(state) { this.state = state }
	async fetch() {
		const n = (await this.state.storage.get("n") || 0) + 1
		await this.state.storage.put("n", n)
		return new Response(%q + n)
	}
}
export default {
	async fetch(request, env) {
		const name = new URL(request.url).searchParams.get("id")
		return env.COUNTER.get(env.COUNTER.idFromName(name)).fetch(request)
	}
}`, word)
}

func writeProject(tb testing.TB, dir, text string) {
	tb.Helper()
	for name, content := range map[string]string{"wrangler.toml": wranglerFile, "index.js": text} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
			tb.Fatal(err)
		}
	}
}

func get(t *testing.T, url string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Close = true
	resp, err := new(http.Client).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// awaitPrefix polls url until the response begins with word, and returns the remainder.
func awaitPrefix(t *testing.T, url, word string) string {
	t.Helper()
	for began := time.Now(); time.Since(began) < 20*time.Second; {
		if response, ok := strings.CutPrefix(get(t, url), word); ok {
			return response
		}
	}
	t.Fatalf("no response of %s begins with %q, the last one is %q", url, word, get(t, url))
	return ""
}

// startDev runs 'holdfast dev'. It returns the server's URL and a scanner for the remaining output.
func startDev(t *testing.T, dir string, flags ...string) (address string, output *bufio.Scanner) {
	t.Helper()
	read, write := io.Pipe()
	ctx, cancel := context.WithCancel(t.Context())
	dev := newDevCommand(testProgram(), testStreams(write, io.Discard))
	dev.SetArgs(append([]string{dir, "--http", "127.0.0.1:0"}, flags...))
	over := make(chan error, 1)
	go func() { over <- dev.ExecuteContext(ctx) }()
	t.Cleanup(func() {
		cancel()
		go func() { _, _ = io.Copy(io.Discard, read) }() // drain the pipe, so that dev does not block while it exits
		if err := <-over; err != nil {
			t.Errorf("dev exits with %v", err)
		}
		write.Close()
	})
	output = bufio.NewScanner(read)
	if !output.Scan() {
		t.Fatal("dev printed nothing")
	}
	address, _, _ = strings.Cut(output.Text(), " ")
	return address, output
}

func expectLine(t *testing.T, output *bufio.Scanner, text string) {
	t.Helper()
	for output.Scan() {
		if strings.Contains(output.Text(), text) {
			return
		}
	}
	t.Fatalf("the output lacks %q", text)
}

// After a source change, active objects run the new code and keep their data. A failed build changes
// nothing.
func TestDevReloads(t *testing.T) {
	dir := t.TempDir()
	writeProject(t, dir, counterSource("first "))
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	for want := range 3 {
		if got := get(t, address+"/?id=a"); got != fmt.Sprint("first ", want+1) {
			t.Fatalf("call %d got response %q", want+1, got)
		}
	}
	writeProject(t, dir, counterSource("second "))
	expectLine(t, output, "clicks runs")
	if n := awaitPrefix(t, address+"/?id=a", "second "); n < "4" {
		t.Errorf("after the change the counter is at %s, want at least 4", n)
	}
	writeProject(t, dir, "export default {")
	expectLine(t, output, "index.js:1:16")
	expectLine(t, output, "waiting for a change")
	if got := get(t, address+"/?id=b"); got != "second 1" {
		t.Errorf("with an error in the sources the response is %q, want that of the last version", got)
	}
	writeProject(t, dir, counterSource("third "))
	expectLine(t, output, "clicks runs")
	awaitPrefix(t, address+"/?id=b", "third ")
	// Go classes are served too.
	if got := get(t, address+"/objects/Counter/x/get"); !strings.Contains(got, `"value":0`) {
		t.Errorf("the compiled Counter responds %q", got)
	}
}

// Clients reach the first project, which reaches the second through its bindings. Both are reloaded.
func TestDevRunsSeveralProjects(t *testing.T) {
	site, clicks := t.TempDir(), t.TempDir()
	writeProject(t, clicks, counterSource("first "))
	writeProject(t, site, `export default { fetch: async (request, env) => new Response("site " + await (await env.CLICKS.fetch(request)).text()) }`)
	writeConfig(t, site, "name = 'site'\nmain = 'index.js'\nservices = [{ binding = 'CLICKS', service = 'clicks' }]")
	address, output := startDev(t, site, clicks)
	expectLine(t, output, "clicks runs")
	if got := get(t, address+"/?id=a"); got != "site first 1" {
		t.Errorf("the response is %q", got)
	}
	if err := deployments.WriteFile(filepath.Join(clicks, "index.js"), []byte(counterSource("second "))); err != nil {
		t.Fatal(err)
	}
	expectLine(t, output, "clicks runs")
	awaitPrefix(t, address+"/?id=a", "site second ")
}

func TestUnknownClassListsDeployedClasses(t *testing.T) {
	dir := t.TempDir()
	source, _, _ := strings.Cut(counterSource(""), "export default")
	writeProject(t, dir, source+"export class Room { fetch() {} }")
	config := wranglerFile + "[[durable_objects.bindings]]\nname = 'ROOM'\nclass_name = 'Room'\n"
	if err := os.WriteFile(filepath.Join(dir, "wrangler.toml"), []byte(config), 0o644); err != nil {
		t.Fatal(err)
	}
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	// A Go class has the name Counter too.
	if got := get(t, address+"/objects/Rom/a"); strings.Count(got, " Room") != 1 || strings.Count(got, " Counter") != 1 {
		t.Errorf("the response is %q, want Room and Counter once each", got)
	}
}

func TestDevRejectsNonProject(t *testing.T) {
	dir := t.TempDir()
	d := &devscript.Server{
		Options:  devserver.Options{Stdout: io.Discard, Stderr: io.Discard, HTTPAddr: "127.0.0.1:0", Nodes: 1},
		Projects: []devscript.Source{{Dir: dir}},
	}
	if err := d.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "is not a Wrangler project") {
		t.Errorf("dev in an empty directory: %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("dev has left %v in a directory that is no project", left)
	}
}

func TestDevWatchesBuildInputs(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		if err := deployments.WriteFile(filepath.Join(dir, name), []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "src"), 0o755); err != nil {
		t.Fatal(err)
	}
	write("wrangler.toml", wranglerFile+"[build]\ncommand = 'cp $(ls src/* | tail -1) index.js'\n")
	write("src/1", counterSource("first "))
	address, output := startDev(t, dir)
	if got := get(t, address+"/?id=a"); got != "first 1" { // the request waits for the first build
		t.Errorf("as soon as dev has an address it responds %q", got)
	}
	expectLine(t, output, "clicks runs")
	go func() { // drain the output until dev exits, because it may build more than once
		for output.Scan() {
			continue
		}
	}()
	write("src/2", counterSource("second "))
	awaitPrefix(t, address+"/?id=a", "second ")
}

func TestDevServesAdminAPI(t *testing.T) {
	dir := t.TempDir()
	writeProject(t, dir, counterSource(""))
	_, output := startDev(t, dir, "--admin", "127.0.0.1:0")
	admin := strings.Fields(output.Text())[2]
	expectLine(t, output, "clicks runs")
	if got := get(t, "http://"+admin+"/api/v1/classes"); !strings.Contains(got, "clicks/Counter") {
		t.Errorf("GET /classes at the printed address %s = %s, want the project's class", admin, got)
	}
}

// The OTEL_* variables enable tracing as they do for a node.
func TestDevExportsTraces(t *testing.T) {
	var received []byte
	var mu sync.Mutex // guards received
	exported := make(chan struct{}, 1)
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		received = append(received, body...)
		mu.Unlock()
		select {
		case exported <- struct{}{}:
		default:
		}
	}))
	t.Cleanup(collector.Close)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.URL)
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "10")
	dir := t.TempDir()
	writeProject(t, dir, counterSource(""))
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	get(t, address+"/?id=a")

	missing := []string{"worker clicks", "call clicks/Counter", "request clicks/Counter", "mailbox wait"}
	for deadline := time.After(time.Minute); len(missing) > 0; {
		select {
		case <-exported:
		case <-deadline:
			t.Fatalf("the collector has not received the spans %q", missing)
		}
		mu.Lock()
		missing = slices.DeleteFunc(missing, func(name string) bool { return bytes.Contains(received, []byte(name)) })
		mu.Unlock()
	}
}
