package script

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/objects"
	"github.com/holdfast-dev/holdfast/objects/js/project"
)

const wranglerFile = `name = "clicks"
main = "index.js"
compatibility_date = "2026-12-01"
[[durable_objects.bindings]]
name = "COUNTER"
class_name = "Counter"
`

// source is a counter whose answers begin with a word, so that versions can be told apart.
func source(word string) string {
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

// until asks again until the answer begins with a word, and returns the rest of it.
func until(t *testing.T, url, word string) string {
	t.Helper()
	for began := time.Now(); time.Since(began) < 20*time.Second; {
		if answer, ok := strings.CutPrefix(get(t, url), word); ok {
			return answer
		}
	}
	t.Fatalf("no answer of %s begins with %q, the last one is %q", url, word, get(t, url))
	return ""
}

// startDev runs the command dev, and returns its address and what it prints after that.
func startDev(t *testing.T, dir string) (address string, output *bufio.Scanner) {
	t.Helper()
	read, write := io.Pipe()
	ctx, cancel := context.WithCancel(t.Context())
	d := &development{
		program: cmd.Program{Classes: objects.Classes()}, out: write, log: io.Discard, dir: dir, address: "127.0.0.1:0", nodes: 1,
		options: project.Options{Development: true},
	}
	over := make(chan error, 1)
	go func() { over <- d.run(ctx) }()
	t.Cleanup(func() {
		cancel()
		go func() { _, _ = io.Copy(io.Discard, read) }() // what it says in the end
		if err := <-over; err != nil {
			t.Errorf("dev ends with %v", err)
		}
		write.Close()
	})
	output = bufio.NewScanner(read)
	if !output.Scan() {
		t.Fatal("dev says nothing")
	}
	address, _, _ = strings.Cut(output.Text(), " ")
	return address, output
}

func expect(t *testing.T, output *bufio.Scanner, text string) {
	t.Helper()
	for output.Scan() {
		if strings.Contains(output.Text(), text) {
			return
		}
	}
	t.Fatalf("dev does not say %q", text)
}

// A change reaches objects that are in memory, with what they store; one that does not
// build changes nothing.
func TestDevReloads(t *testing.T) {
	dir := t.TempDir()
	writeProject(t, dir, source("first "))
	address, output := startDev(t, dir)
	expect(t, output, "clicks runs")
	for want := range 3 {
		if got := get(t, address+"/?id=a"); got != fmt.Sprint("first ", want+1) {
			t.Fatalf("call %d is answered %q", want+1, got)
		}
	}
	writeProject(t, dir, source("second "))
	expect(t, output, "clicks runs")
	if n := until(t, address+"/?id=a", "second "); n < "4" {
		t.Errorf("after the change the counter is at %s, want at least 4", n)
	}
	writeProject(t, dir, "export default {")
	expect(t, output, "index.js:1:16")
	expect(t, output, "waiting for a change")
	if got := get(t, address+"/?id=b"); got != "second 1" {
		t.Errorf("with a mistake in the sources the answer is %q, want that of the last version", got)
	}
	writeProject(t, dir, source("third "))
	expect(t, output, "clicks runs")
	until(t, address+"/?id=b", "third ")
	// The classes that are compiled in are there, too.
	if got := get(t, address+"/objects/Counter/x/get"); !strings.Contains(got, `"value":0`) {
		t.Errorf("the compiled Counter answers %q", got)
	}
}

func TestDevRefusesWhatIsNoProject(t *testing.T) {
	dir := t.TempDir()
	d := &development{out: io.Discard, log: io.Discard, dir: dir, address: "127.0.0.1:0", nodes: 1}
	if err := d.run(t.Context()); err == nil || !strings.Contains(err.Error(), "is not a Wrangler project") {
		t.Errorf("dev in an empty directory: %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("dev has left %v in a directory that is no project", left)
	}
}

func TestDevWatchesWhatABuildCommandReads(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		if err := writeFile(filepath.Join(dir, name), []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "src"), 0o755); err != nil {
		t.Fatal(err)
	}
	write("wrangler.toml", wranglerFile+"[build]\ncommand = 'cp $(ls src/* | tail -1) index.js'\n")
	write("src/1", source("first "))
	address, output := startDev(t, dir)
	if got := get(t, address+"/?id=a"); got != "first 1" { // it waits for the first build
		t.Errorf("as soon as dev has an address it answers %q", got)
	}
	expect(t, output, "clicks runs")
	go func() { // until dev ends; it may build more than once
		for output.Scan() {
			continue
		}
	}()
	write("src/2", source("second "))
	until(t, address+"/?id=a", "second ")
}
