package cmd

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

func TestUnquarantine(t *testing.T) {
	view := admin.QuarantineList{Objects: []admin.QuarantinedObject{{
		Class: "ChatRoom", Name: "a/b", ID: "c0ffee", Strikes: 2,
		Until: time.Unix(0, 0).UTC(),
	}}}
	done := admin.ObjectRef{Class: "ChatRoom", Name: "a/b", ID: "c0ffee"}
	for args, tc := range map[string]struct {
		response   any
		path, want string
	}{
		"":              {view, "GET /api/v1/quarantine", "a/b"},
		" -o json":      {view, "GET /api/v1/quarantine", `"until": "1970-01-01T00:00:00Z"`},
		" ChatRoom a/b": {done, "POST /api/v1/object/clear-quarantine?class=ChatRoom&name=a%2Fb", "ChatRoom a/b has no strikes"},
		" ChatRoom --id c0ffee": {
			admin.ObjectRef{Class: "ChatRoom", ID: "c0ffee"},
			"POST /api/v1/object/clear-quarantine?class=ChatRoom&id=c0ffee", "ChatRoom c0ffee has no strikes",
		},
		" ChatRoom a/b -o json":    {done, "POST /api/v1/object/clear-quarantine?class=ChatRoom&name=a%2Fb", `"id": "c0ffee"`},
		" ChatRoom größe --id=":    {done, "POST /api/v1/object/clear-quarantine?class=ChatRoom&name=gr%C3%B6%C3%9Fe", "no strikes"},
		" ChatRoom a/b -o table -": {nil, "", ""},
	} {
		node := newFakeNode(t, http.StatusOK, tc.response)
		code, stdout, stderr := runCommand(t, nil, append([]string{"objects", "unquarantine", "--admin", node.address()}, strings.Fields(args)...)...)
		if tc.path == "" {
			if code != exitUsage {
				t.Errorf("unquarantine%s = %d, %q, want %d", args, code, stderr, exitUsage)
			}
			continue
		}
		if code != 0 || !strings.Contains(stdout, tc.want) || len(node.requests) != 1 || node.requests[0] != tc.path {
			t.Errorf("unquarantine%s = %d, %q, %q after %q, want %q after %q", args, code, stdout, stderr, node.requests, tc.want, tc.path)
		}
	}
	for _, args := range [][]string{{"ChatRoom"}, {"ChatRoom", "a", "--id", "c0ffee"}, {"--id", "c0ffee"}} {
		if code, _, stderr := runCommand(t, nil,
			append([]string{"objects", "unquarantine"}, args...)...); code != exitUsage || !strings.Contains(stderr, "CLASS") {
			t.Errorf("unquarantine %q = %d, %q, want %d and a usage message", args, code, stderr, exitUsage)
		}
	}
}

func TestStatusReportsStalls(t *testing.T) {
	o, yes := overviewOf(cluster.ConditionOK), true
	o.Nodes[0].LogStalled = &yes
	o.Shards[0].Replicas[0].Stalled = true
	node := newFakeNode(t, http.StatusOK, o)
	code, stdout, stderr := runCommand(t, nil, "status", "--admin", node.address())
	for _, want := range []string{"node n1 has an unresponsive disk", "shard 0: the replica on n1 is stalled"} {
		if code != 0 || !strings.Contains(stdout, want) {
			t.Errorf("status = %d, %q, %q, want %q", code, stdout, stderr, want)
		}
	}
	if _, stdout, _ := runCommand(t, nil, "shards", "--admin", node.address()); !strings.Contains(stdout, " n1! ") {
		t.Errorf("shards:\n%s\nwant n1 marked", stdout)
	}
}

func TestClearIdempotencyKeys(t *testing.T) {
	done := admin.ObjectRef{Class: "Counter", Name: "a/b", ID: "c0ffee"}
	for args, path := range map[string]string{
		"Counter a/b":         "POST /api/v1/object/clear-idempotency-keys?class=Counter&name=a%2Fb",
		"Counter --id c0ffee": "POST /api/v1/object/clear-idempotency-keys?class=Counter&id=c0ffee",
		"":                    "",
		"Counter":             "",
		"Counter a --id c0":   "",
	} {
		node := newFakeNode(t, http.StatusOK, done)
		code, stdout, stderr := runCommand(t, nil,
			append([]string{"objects", "clear-idempotency-keys", "--admin", node.address()}, strings.Fields(args)...)...)
		switch {
		case path == "" && code != exitUsage:
			t.Errorf("clear-idempotency-keys %s = %d, %q, want %d", args, code, stderr, exitUsage)
		case path != "" && (code != 0 || !strings.Contains(stdout, "runs again") || len(node.requests) != 1 || node.requests[0] != path):
			t.Errorf("clear-idempotency-keys %s = %d, %q, %q after %q, want %q", args, code, stdout, stderr, node.requests, path)
		}
	}
	if _, help, _ := runCommand(t, nil, "objects", "clear-idempotency-keys", "--help"); !strings.Contains(help, "RUNS AGAIN") {
		t.Errorf("the help does not say what happens to repeated calls:\n%s", help)
	}
}
