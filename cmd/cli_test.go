package cmd

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// runCommand runs a command line in this process; it must not start a node.
func runCommand(t *testing.T, environment map[string]string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	code = Run(t.Context(), Program{Classes: objects.Classes()}, args, IOStreams{
		LookupEnv: func(name string) (string, bool) { value, ok := environment[name]; return value, ok },
		Stdout:    &out,
		Stderr:    &errs,
		Die:       func() { t.Error("the command ended the process") },
	})
	return code, out.String(), errs.String()
}

func TestUsageErrors(t *testing.T) {
	tests := []struct {
		name        string
		environment map[string]string
		args        []string
		want        []string // substrings of stderr
	}{
		{"unknown flag", nil, []string{"--nonsense"}, []string{"unknown flag: --nonsense", "--help"}},
		{"unknown command", nil, []string{"dance"}, []string{`unknown command "dance"`}},
		{"nearly a command", nil, []string{"stats"}, []string{`unknown command "stats"`, "did you mean status?"}},
		{"name for drain", nil, []string{"drain", "node-2"}, []string{`"node-2"`, "--admin"}},
		{"argument of version", nil, []string{"version", "now"}, []string{"now"}},
		{"not a number", nil, []string{"--shards", "many"}, []string{"--shards", "many"}},
		{"shards", nil, []string{"--shards", "33"}, []string{"--shards", "power of two"}},
		{"in serve", nil, []string{"serve", "--max-objects", "0"}, []string{"--max-objects is 0"}},
		{
			"all at once", nil,
			[]string{
				"--http", "nowhere", "--admin", "1.2.3.4:http-ish", "--name", "a/b", "--log-level", "loud", "--log-format",
				"xml", "--idle-timeout", "0s", "--data", "", "--max-message-bytes", "100000000", "--origin", "example.com",
			},
			[]string{
				"--http is", "--admin is", "--name is", "--log-level is", "--log-format is", "--idle-timeout is", "--data is",
				"--max-message-bytes is", "example.com",
			},
		},
		{"same address", nil, []string{"--http", "127.0.0.1:9", "--admin", "127.0.0.1:9"}, []string{"--admin is", "a different one"}},
		{
			"environment",
			map[string]string{"HOLDFAST_SHARDS": "x", "HOLDFAST_IDLE_TIMEOUT": "y"},
			nil,
			[]string{"HOLDFAST_SHARDS", "HOLDFAST_IDLE_TIMEOUT"},
		},
		{"environment in range", map[string]string{"HOLDFAST_MAX_OBJECTS": "-1"}, nil, []string{"--max-objects is -1"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			code, _, stderr := runCommand(t, test.environment, test.args...)
			if code != exitUsage {
				t.Errorf("exit code of %v = %d, want %d", test.args, code, exitUsage)
			}
			for _, want := range test.want {
				if !strings.Contains(stderr, want) {
					t.Errorf("stderr of %v = %q, want %q in it", test.args, stderr, want)
				}
			}
		})
	}
}

// A missing secret file is not a usage error. A supervisor therefore keeps restarting the node until
// the file exists.
func TestMissingSecrets(t *testing.T) {
	dir := t.TempDir()
	key, token := filepath.Join(dir, "cluster.key"), filepath.Join(dir, "admin.token")
	code, _, stderr := runCommand(t, nil, "serve", "--cluster-key-file", key, "--admin-token-file", token)
	if code != exitFailure || !strings.Contains(stderr, key) || !strings.Contains(stderr, token) || strings.Contains(stderr, "Config.") {
		t.Errorf("serve = %d, %q, want %d and both files", code, stderr, exitFailure)
	}
	code, _, stderr = runCommand(t, nil, "serve", "--cluster-key-file", key, "--shards", "33")
	if code != exitUsage || !strings.Contains(stderr, "--shards") {
		t.Errorf("serve with an invalid flag = %d, %q, want %d and the flag", code, stderr, exitUsage)
	}
}

func TestEnvironmentAndFlags(t *testing.T) {
	environment := map[string]string{
		"HOLDFAST_HTTP": "127.0.0.1:1", "HOLDFAST_NAME": "from-environment", "HOLDFAST_ORIGIN": "https://a.example,https://b.example",
		"HOLDFAST_HELP": "true", "HOLDFAST_JOIN": "x:1",
	}
	cmd := newServeCommand(IOStreams{}, Program{Classes: objects.Classes()})
	if err := cmd.ParseFlags([]string{"--http", "127.0.0.1:2"}); err != nil {
		t.Fatal(err)
	}
	lookup := func(name string) (string, bool) { value, ok := environment[name]; return value, ok }
	if err := setFromEnvironment(cmd.Flags(), lookup); err != nil {
		t.Fatal(err)
	}
	for flag, want := range map[string]string{
		"http": "127.0.0.1:2", "name": "from-environment", "origin": "[https://a.example,https://b.example]", "help": "", "join": "[x:1]",
	} {
		got := ""
		if f := cmd.Flags().Lookup(flag); f != nil {
			got = f.Value.String()
		}
		if got != want {
			t.Errorf("--%s = %q, want %q", flag, got, want)
		}
	}
}

func TestHelp(t *testing.T) {
	code, stdout, _ := runCommand(t, nil, "--help")
	if code != 0 {
		t.Errorf("exit code of --help = %d, want 0", code)
	}
	for _, want := range []string{
		"curl -X POST http://127.0.0.1:8080/objects/Counter/clicks/increment\n",
		"HOLDFAST_MAX_BODY_BYTES", "--http", "--bootstrap-expect", "--cluster-key-file", "completion", "version", "SIGTERM",
	} {
		if !strings.Contains(stdout, want) {
			t.Errorf("help does not mention %q:\n%s", want, stdout)
		}
	}
}

func TestHelpExampleUsesProgramClasses(t *testing.T) {
	classes := map[string]actor.Class{"Lobby": {Example: &actor.Example{Method: "GET", Path: "main/"}}}
	if help := newServeCommand(IOStreams{}, Program{Classes: classes}).Long; !strings.Contains(help,
		"curl -X GET http://127.0.0.1:8080/objects/Lobby/main/\n") {
		t.Errorf("help = %q, want a call to a lobby", help)
	}
}

func TestVersion(t *testing.T) {
	code, stdout, stderr := runCommand(t, nil, "version")
	if code != 0 || !strings.HasPrefix(stdout, "holdfast ") || stderr != "" {
		t.Errorf("version = %d, %q, %q, want 0 and a line that begins with holdfast", code, stdout, stderr)
	}
	var b holdfast.BuildInfo
	code, stdout, _ = runCommand(t, nil, "version", "-o", "json")
	if err := json.Unmarshal([]byte(stdout), &b); code != 0 || err != nil || b != holdfast.ReadBuildInfo() || b.Version == "" || b.Arch == "" {
		t.Errorf("version -o json = %d, %q, want the build information", code, stdout)
	}
}
