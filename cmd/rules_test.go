package cmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRulesCommand(t *testing.T) {
	file := func(content string, mode os.FileMode) string {
		path := filepath.Join(t.TempDir(), "rules.json")
		if err := os.WriteFile(path, []byte(content), mode); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		return path
	}
	const rules = `{"rules": [
		{"class": "Counter", "name": "{sub}", "methods": ["GET /get"]},
		{"class": "Doc", "name": "{claim.org.id}/*", "claims": {"roles": "editor"}},
		{"who": "anyone", "worker": "shop", "methods": ["GET /health"]},
		{"who": "key:billing", "class": "Ledger", "name": "*"}]}`
	files := strings.NewReplacer(
		"GOOD", file(rules, 0o644), "OPEN", file(rules, 0o666), "BAD", file(`{"rules": [{"class": "*", "name": "*"}, {"class": "A"}]}`, 0o600))
	for _, test := range []struct {
		args string
		code int
		want string
	}{
		{"check GOOD", 0, "Rules: 4\nReachable without credentials:\n  rule 3: Worker shop (GET /health)\n"},
		{"check GOOD --output json", 0, `"rules": 4`},
		{"check BAD", exitFailure, `rule 2: want "class" and "name"`},
		{"check OPEN", exitFailure, "world-writable"},
		{"check", exitUsage, "the rules file"},
		{"explain GOOD GET /objects/Counter/%61nn/get?x --subject ann", 0, "Allowed: rule 1 allows the request.\nRequest: GET /get to the Counter named \"ann\""},
		{"explain GOOD HEAD /objects/Counter/ann/get --subject ann", exitNegative, "Denied: rule 1 does not list this method"},
		{"explain GOOD GET /objects/Counter/bob/get --subject ann", exitNegative, "Denied: rule 1 does not match the object's name"},
		{`explain GOOD PUT /objects/Doc/7%2Fa/ --subject ann --claim org={"id":7} --claim roles=["editor"]`, 0, "Allowed: rule 2"},
		{`explain GOOD PUT /objects/Doc/7%2Fa/ --subject ann --claim org={"id":7}`, exitNegative, "rule 2 needs claims"},
		{"explain GOOD POST /ids/Ledger --subject key:billing", 0, "Allowed: rule 4"},
		{"explain GOOD POST /ids/Ledger --output json", exitNegative, `"reason": "rule 4 is for other clients`},
		{"explain GOOD GET https://example.com/health --worker shop", 0, "Allowed: rule 3"},
		{"explain GOOD GET /health --worker blog", exitNegative, "Denied: no rule is for this class or Worker"},
		{"explain GOOD GET /health", exitUsage, "set --worker"},
		{"explain GOOD GET /objects/%43ounter/ann/get", exitUsage, "without escapes"},
		{"explain GOOD GET /ids/Ledger --claim a=b", exitUsage, "--claim requires --subject"},
	} {
		code, stdout, stderr := runCommand(t, nil, strings.Fields("rules "+files.Replace(test.args))...)
		if code != test.code || !strings.Contains(stdout+stderr, test.want) {
			t.Errorf("rules %s: exit code %d, %q; want %d, %q", test.args, code, stdout+stderr, test.code, test.want)
		}
	}
}
