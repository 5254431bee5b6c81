package cmd

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
)

func TestUnsafeAuthFlagsAreRejected(t *testing.T) {
	for args, want := range map[string]string{
		"--http 0.0.0.0:8080":              "--auth is required, because other machines can reach the node through the address 0.0.0.0:8080. Choose",
		"--public-host example.com":        "through the public host example.com",
		"--trusted-proxies 127.0.0.1":      "through the proxy at 127.0.0.1",
		"--http :8080":                     "--auth none ",
		"--http [2001:db8::1]:8080":        "--auth jwt --auth-issuer URL",
		"--http node.example.com:8080":     "--auth keys --auth-keys-file FILE",
		"--auth oauth":                     `--auth has "oauth"`,
		"--auth none,jwt":                  "cannot be combined",
		"--auth custom":                    "cmd.Program.Authenticator",
		"--auth-secret-file f":             "require --auth jwt",
		"--auth none --auth-rules f":       "require --auth with a mode other than none",
		"--auth guests":                    "--auth-rules is required",
		"--auth-token-lifetime 1m":         "requires --auth guests or issued",
		"--auth keys --auth-rules f":       "must be set together",
		"--auth jwt --auth-secret-file f":  "--auth-rules is required",
		"--auth jwt --auth-jwks f":         "--auth-audience is required",
		"--auth jwt --auth-audience a":     "--auth-issuer is required",
		"--auth jwt --auth-jwks http://h/": "--auth-jwks is \"http://h/\": want an https URL",

		"--auth guests --auth-token-lifetime 48h":                    "--auth-token-lifetime is 48h",
		"--auth jwt --auth-jwks f --auth-secret-file f":              "--auth-jwks cannot be combined",
		"--auth jwt --auth-secret-file f --auth-cookie c --origin *": "--auth-cookie cannot be used",
	} {
		if code, _, stderr := runCommand(t, nil, strings.Fields(args)...); code != exitUsage || !strings.Contains(stderr, want) {
			t.Errorf("holdfast %s: exit code %d, %q; want a usage error with %q", args, code, stderr, want)
		}
	}
	if err := (holdfast.Config{Platform: holdfast.Platform{HTTPListener: openListener{}}}).Validate(); command.FindFieldError(err, "Auth") == nil {
		t.Errorf("a program's own listener on a public address without authentication: %v", err)
	}
	for _, address := range []string{"127.0.0.9:1", "[::1]:1", "localhost:1"} {
		if err := (holdfast.Config{Classes: map[string]actor.Class{}, HTTPAddr: address}).Validate(); err != nil {
			t.Errorf("%s without authentication: %v", address, err)
		}
	}
}

func TestFlagsOverrideTheProgram(t *testing.T) {
	for args, want := range map[string]holdfast.AuthConfig{
		"":               {Guests: true, Rules: "built in"},
		"--auth=":        {Guests: true, Rules: "built in"},
		"--auth issued":  {IssuedTokens: true, Rules: "built in"},
		"--auth-rules f": {Guests: true, Rules: "built in", RulesFile: "f"},
		"--auth none":    {Disabled: true},
	} {
		f, flags := newAuthFlags(Program{Auth: "guests", Rules: "built in"}), pflag.NewFlagSet("", pflag.PanicOnError)
		f.add(flags)
		flags.Parse(strings.Fields(args))
		if got, err := f.nodeConfig(); err != nil || !reflect.DeepEqual(got, &want) {
			t.Errorf("%q gives %+v, %v, want %+v", args, got, err, want)
		}
	}
	f := newAuthFlags(Program{Rules: "built in"})
	if _, err := f.nodeConfig(); err == nil {
		t.Error("a program's rules are ignored without --auth")
	}
}

type openListener struct{ net.Listener }

func (openListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero, Port: 8080} }

func TestProgramWithAuthenticatorAndMiddleware(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a node on a real disk")
	}
	program := Program{
		Classes: map[string]actor.Class{"Echo": {New: func(context.Context, actor.State) (http.Handler, error) {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, actor.IdentityOf(r.Context()).Subject) }), nil
		}}},
		Authenticator: func(_ *http.Request, token string) (holdfast.Credential, error) {
			return holdfast.Credential{Identity: actor.Identity{Subject: strings.ToLower(token)}}, nil
		},
		Middleware: func(next http.Handler) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch user := r.Header.Get("Proxy-User"); {
				case r.URL.Path == "/login":
					io.WriteString(w, "login page")
				case user != "":
					next.ServeHTTP(w, r.WithContext(actor.WithIdentity(r.Context(), actor.Identity{Subject: user})))
				default:
					next.ServeHTTP(w, r)
				}
			})
		},
	}
	streams := IOStreams{LookupEnv: func(string) (string, bool) { return "", false }, Stdout: io.Discard, Stderr: t.Output(), Die: func() {}}
	if code := Run(t.Context(), program, []string{"--auth", "none"}, streams); code != exitUsage {
		t.Fatalf("--auth none disables the program's authenticator: exit code %d", code)
	}
	rules := filepath.Join(t.TempDir(), "rules.json")
	if err := os.WriteFile(rules, []byte(`{"rules": [{"class": "Echo", "name": "{sub}"}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	exited := make(chan int)
	go func() {
		defer listener.Close()
		args := []string{"--data", t.TempDir(), "--shards", "1", "--admin", "127.0.0.1:0", "--log-level", "error", "--auth-rules", rules}
		program.Configure = func(c *holdfast.Config) { c.Platform.HTTPListener = listener }
		exited <- Run(ctx, program, args, streams)
	}()
	for _, test := range [][4]string{
		{"/login", "Other", "", "login page"},
		{"/objects/Echo/alice/", "Authorization", "Bearer ALICE", "alice"},
		{"/objects/Echo/bob/", "Proxy-User", "bob", "bob"},
		{"/objects/Echo/alice/", "Proxy-User", "bob", `{"error":{"code":"forbidden"`},
		{"/objects/Echo/alice/", "Other", "", `{"error":{"code":"unauthenticated"`},
	} {
		r, _ := http.NewRequest("GET", "http://"+listener.Addr().String()+test[0], nil)
		r.Close = true
		r.Header.Set(test[1], test[2])
		response, err := new(http.Client).Do(r)
		if err != nil {
			t.Error(err)
			break
		}
		body, _ := io.ReadAll(response.Body)
		if response.Body.Close(); !strings.HasPrefix(string(body), test[3]) {
			t.Errorf("GET %s with %s: %s = %s, want %s", test[0], test[1], test[2], body, test[3])
		}
	}
	stop()
	if code := <-exited; code != 0 {
		t.Errorf("exit code %d", code)
	}
}
