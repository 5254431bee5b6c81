package devserver

import (
	"bytes"
	"strings"
	"sync/atomic"
	"testing"
)

func TestConsoleLogger(t *testing.T) {
	var out bytes.Buffer
	log := NewConsoleLogger(&out)
	log.With("class", "chat/Room", "object", strings.Repeat("ab", 32)).Info("hello", "n", 1)
	WarningsOnly(log).Info("nobody wants to know")
	WarningsOnly(log).Warn("trouble")
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != 2 || !strings.HasSuffix(lines[0], "  chat/Room abababab  hello  n=1") || !strings.HasSuffix(lines[1], "WARN  trouble") {
		t.Errorf("the log is %q", lines)
	}
}

func TestChildLogWriter(t *testing.T) {
	var out strings.Builder
	var stopping atomic.Bool
	l := newChildLogWriter(&out, "node 2", &stopping)
	for _, part := range []string{
		"Holdfast node node-2 is up. Stop it with Ctrl-C.\n  admin      http://127.0.0.1:8181\n  try        curl http://127.0.0.1:8180/\n",
		`{"time":"2026-12-24T21:52:37Z","level":"INFO","msg":"node is up"}` + "\n" + `{"time":"2026-12-24T21:52:38.5Z","level":"INFO","msg":"hel`,
		`lo","class":"chat/Room","object":"0123456789ab"}` + "\n",
		`{"time":"2026-12-24T21:52:39Z","level":"INFO","msg":"span","name":"commit","span_id":"00f0"}` + "\n",
		`{"time":"2026-12-24T21:52:39Z","level":"WARN","msg":"peer does not respond","peer":"node-1","tries":3}` + "\npanic: oh\n",
	} {
		if _, err := l.Write([]byte(part)); err != nil {
			t.Fatal(err)
		}
	}
	stopping.Store(true)
	if _, err := l.Write([]byte(`{"level":"WARN","msg":"peer down"}` + "\n" + `{"level":"WARN","msg":"failed","class":"Go"}` + "\n")); err != nil {
		t.Fatal(err)
	}
	var got []string
	for line := range strings.Lines(out.String()) {
		if _, output, ok := strings.Cut(line, "  "); ok {
			line = output
		}
		got = append(got, line)
	}
	want := "node 2 chat/Room 01234567  hello\nnode 2  span  name=commit  span_id=00f0\n" +
		"node 2  WARN  peer does not respond  peer=node-1  tries=3\npanic: oh\nnode 2 Go  WARN  failed\n"
	if strings.Join(got, "") != want {
		t.Errorf("the developer sees %q, want %q", got, want)
	}
}

func TestConsoleShowsTheNameOfAnObject(t *testing.T) {
	for name, want := range map[string]string{"lobby": "lobby", "a\x1b[2J": `"a\x1b[2J"`} {
		var out strings.Builder
		NewConsoleLogger(&out).With("class", "chat/Room", "object_name", name, "object", strings.Repeat("ab", 32)).Info("hello")
		if !strings.HasSuffix(out.String(), "  chat/Room "+want+"  hello\n") {
			t.Errorf("the line of object %q is %q, want the name %s", name, &out, want)
		}
	}
}
