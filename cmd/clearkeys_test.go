package cmd

import (
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/transport/admin"
)

func TestClearIdempotencyKeys(t *testing.T) {
	done := admin.ObjectRef{Class: "Counter", Name: "a/b", ID: "c0ffee"}
	for args, path := range map[string]string{
		"Counter a/b":         "POST /objects/Counter/a%2Fb/clear-idempotency-keys",
		"Counter --id c0ffee": "POST /ids/Counter/c0ffee/clear-idempotency-keys",
		"":                    "",
		"Counter":             "",
		"Counter a --id c0":   "",
	} {
		node := newFakeNode(t, http.StatusOK, done)
		code, stdout, stderr := runCommand(t, nil,
			append([]string{"clear-idempotency-keys", "--admin", node.address()}, strings.Fields(args)...)...)
		switch {
		case path == "" && code != exitUsage:
			t.Errorf("clear-idempotency-keys %s = %d, %q, want %d", args, code, stderr, exitUsage)
		case path != "" && (code != 0 || !strings.Contains(stdout, "runs again") || len(node.asked) != 1 || node.asked[0] != path):
			t.Errorf("clear-idempotency-keys %s = %d, %q, %q after %q, want %q", args, code, stdout, stderr, node.asked, path)
		}
	}
	if _, help, _ := runCommand(t, nil, "clear-idempotency-keys", "--help"); !strings.Contains(help, "RUNS AGAIN") {
		t.Errorf("the help does not say what happens to repeated calls:\n%s", help)
	}
}
