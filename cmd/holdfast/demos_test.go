package main

import (
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/objects"
)

func TestDemosAreOnlyOnLoopbackByDefault(t *testing.T) {
	const loopback = "127.0.0.1:8080"
	keys := &holdfast.AuthConfig{KeysFile: "keys"}
	for _, tc := range []struct {
		mode   string
		config holdfast.Config
		want   bool
	}{
		{"auto", holdfast.Config{HTTPAddr: loopback}, true},
		{"auto", holdfast.Config{HTTPAddr: "[::1]:8080"}, true},
		{"auto", holdfast.Config{HTTPAddr: "localhost:8080"}, true},
		{"auto", holdfast.Config{HTTPAddr: ":8080"}, false},
		{"auto", holdfast.Config{HTTPAddr: "0.0.0.0:8080"}, false},
		{"auto", holdfast.Config{HTTPAddr: "node.example.com:8080"}, false},
		{"auto", holdfast.Config{HTTPAddr: loopback, HTTP: holdfast.HTTPConfig{Hosts: []string{"example.com"}}}, false},
		{"auto", holdfast.Config{HTTPAddr: loopback, HTTP: holdfast.HTTPConfig{TrustedProxies: []string{"127.0.0.0/8"}}}, false},
		{"auto", holdfast.Config{HTTPAddr: loopback, Auth: keys}, false},
		{"off", holdfast.Config{HTTPAddr: loopback}, false},
		{"on", holdfast.Config{HTTPAddr: "0.0.0.0:8080"}, true},
	} {
		if got, err := (&demoExtension{mode: tc.mode}).enabled(&tc.config, true); got != tc.want || err != nil {
			t.Errorf("--demos %s on %s with %+v = %t, %v, want %t", tc.mode, tc.config.HTTPAddr, tc.config.HTTP, got, err, tc.want)
		}
	}
	if _, err := (&demoExtension{mode: "yes"}).enabled(&holdfast.Config{}, true); err == nil {
		t.Error("--demos yes is accepted")
	}
	if _, err := (&demoExtension{mode: "on"}).enabled(&holdfast.Config{Auth: keys}, true); err == nil {
		t.Error("--demos on is accepted with authentication")
	}
}

func TestBuiltinClassesFlag(t *testing.T) {
	streams := cmd.IOStreams{LookupEnv: func(string) (string, bool) { return "", false }}
	for args, want := range map[string]string{
		"":                                   "ArenaLobby",
		"--builtin-classes none":             "[]",
		"--builtin-classes Counter,ChatRoom": "[ChatRoom Counter]",
		"--builtin-classes=":                 "want all, none, or a list of ChatRoom, ",
		"--builtin-classes none,Counter":     "want all, none",
		"--builtin-classes Countr":           "want all, none",
		"--builtin-classes none --demos on":  "--demos on requires --builtin-classes all",
	} {
		e, flags := extend(cmd.Program{}, streams), pflag.NewFlagSet("", pflag.ContinueOnError)
		e.AddFlags(flags)
		if err := flags.Parse(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		config := holdfast.Config{Classes: objects.Classes(), HTTPAddr: "127.0.0.1:8080"}
		running, err := e.Configure(&config)
		got := fmt.Sprint(err)
		if err == nil {
			running.Close()
			got = fmt.Sprint(slices.Sorted(maps.Keys(config.Classes)))
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q serves %s, want %s", args, got, want)
		}
	}
}

func TestDemosInTheBinary(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts real processes")
	}
	program, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	bundle := filepath.Join(t.TempDir(), "script.bundle")
	output(t, ".", program, "build", "testdata/proxyecho", "--output", bundle)
	for _, tc := range []struct {
		name  string
		flags []string
		want  string // at /
		arena bool
	}{
		{"default", nil, `href="/demos/arena"`, true},
		{"off", []string{"--demos", "off"}, "Classes on this node", false},
		{"a Worker takes precedence", []string{"--script", bundle}, "127.0.0.1 http://", true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			p, client := startProcess(t, t.TempDir(), tc.flags...), newClient(t, nil)
			request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, p.url+"/", nil)
			if err != nil {
				t.Fatal(err)
			}
			request.Header.Set("Accept", "text/html")
			if page, err := tryRequest(client, request); err != nil || !strings.Contains(string(page), tc.want) {
				t.Errorf("GET / = %s, %v, want %s", page, err, tc.want)
			}
			if me, err := tryHTTP(t.Context(), client, http.MethodPost, p.url+"/objects/ArenaPlayer/a/profile", ""); (err == nil) != tc.arena {
				t.Errorf("profile = %s, %v, want success: %t", me, err, tc.arena)
			}
		})
	}
}
