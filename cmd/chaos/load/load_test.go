package load

import (
	"encoding/json"
	"io"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/report"
)

// loadFakes runs a load against fake nodes and returns the report. It passes flags to the "mark" command.
func loadFakes(t *testing.T, endpoints []*fakeNode, flags ...string) (report.Verdict, string) {
	t.Helper()
	args := []string{"--objects", "4", "--every", "4ms", "--sockets", "3"}
	for _, f := range endpoints {
		args = append(args, "--url", f.url)
	}
	o, err := parseOptions(args)
	if err != nil {
		t.Fatal(err)
	}
	l, err := newLoad(o)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(controlHandler(l))
	defer server.Close()
	control := "--control=" + server.Listener.Addr().String()
	if err := mark(t.Context(), append(flags, control, "the step")); err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { l.run(t.Context(), io.Discard) })
	<-endpoints[0].enough
	var out strings.Builder
	verdict, err := finish(t.Context(), []string{control}, &out)
	if err != nil {
		t.Error(err)
	}
	return verdict, out.String()
}

// A run detects violated guarantees. Failed requests alone do not fail the run, but the report lists
// their causes.
func TestVerdicts(t *testing.T) {
	for bug, want := range map[string]struct {
		verdict report.Verdict
		pattern string
	}{
		"is right":             {report.Passed, `the step .*\(sockets\) +[1-9]\d* +0 +0 `},
		"rejects":              {report.Passed, `\d+ 503 not_owner`},
		"breaks":               {report.Passed, `\d+ connection lost`},
		"closes sockets":       {report.Passed, `\d+ closed with 1013`},
		"forgets sessions":     {report.Violated, "could not resume"},
		"forgets":              {report.Violated, "was returned twice|was acknowledged"},
		"reads stale":          {report.Violated, "a read saw|a write was lost"},
		"runs what it rejects": {report.Violated, "never appended|[0-9]+ increments"},
		"leaves a member out":  {report.Violated, "one member received"},
		"says it twice":        {report.Violated, "twice"},
	} {
		t.Run("it "+bug, func(t *testing.T) {
			t.Parallel()
			verdict, text := loadFakes(t, []*fakeNode{startFake(t, bug)})
			if verdict != want.verdict || !regexp.MustCompile(want.pattern).MatchString(text) {
				t.Errorf("%v, want %v and %q:\n%s", verdict, want.verdict, want.pattern, text)
			}
		})
	}
}

// In a step marked --planned, a failed request fails the run only if it went to the first endpoint.
func TestPlannedSteps(t *testing.T) {
	if verdict, text := loadFakes(t, []*fakeNode{startFake(t, "rejects")}, "--planned"); verdict != report.LimitExceeded {
		t.Errorf("the first endpoint rejects requests: %v\n%s", verdict, text)
	}
	verdict, text := loadFakes(t, []*fakeNode{startFake(t, "closes sockets"), {url: unreachableURL}}, "--planned")
	if verdict != report.Passed || !strings.Contains(text, "connection refused") {
		t.Errorf("the second endpoint is unreachable: %v\n%s", verdict, text)
	}
}

// unreachableURL uses a port that is never assigned to a test.
const unreachableURL = "http://127.0.0.1:1"

func TestUnreachableCluster(t *testing.T) {
	var out strings.Builder
	verdict, err := run(t.Context(), strings.Fields("--every 1ms --duration 50ms --timeout 50ms -o json --url "+unreachableURL), &out, io.Discard)
	if err != nil || verdict != report.Inconclusive || !json.Valid([]byte(out.String())) {
		t.Errorf("run() = %v, %v, want an inconclusive verdict:\n%s", verdict, err, &out)
	}
	for _, args := range []string{"mark --control 127.0.0.1:1 late", "finish --control 127.0.0.1:1", "mark"} {
		if _, err := dispatch(t.Context(), strings.Fields(args), io.Discard, io.Discard); err == nil {
			t.Errorf("%s has no error", args)
		}
	}
}

func TestOptions(t *testing.T) {
	for _, args := range [][]string{
		{},
		{"--url", "http://h", "--objects", "0"},
		{"--url", "http://h", "loud"},
		{"--url", "http://h", "-o", "yaml"},
		{"--url", "http://h", "--timeout", "-1s"},
	} {
		if _, err := parseOptions(args); err == nil {
			t.Errorf("parseOptions(%q) = nil, want an error", args)
		}
	}
	for _, url := range []string{"h:8080", "ftp://h", "http://", "http://h/objects"} {
		if _, err := parseEndpoints([]string{url}); err == nil {
			t.Errorf("parseEndpoints(%s) = nil, want an error", url)
		}
	}
	for want, urls := range map[string][]string{
		"holdfast holdfast-0":           {"http://holdfast.ns:8080", "http://holdfast-0.peers.ns:8080/"},
		"127.0.0.1:8080 127.0.0.1:8180": {"http://127.0.0.1:8080", "http://127.0.0.1:8180"},
		"h:1":                           {"http://h:1"},
		"127.0.0.1:8080":                {"http://127.0.0.1:8080"},
	} {
		endpoints, err := parseEndpoints(urls)
		names := ""
		for _, d := range endpoints {
			names += " " + d.Node
		}
		if err != nil || names != " "+want {
			t.Errorf("parseEndpoints(%q) gives%s, %v, want %s", urls, names, err, want)
		}
	}
}
