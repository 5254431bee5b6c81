package cmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
)

// playerNode is a node with the class arena/Player, whose method put stores a value under itself.
type playerNode struct {
	*holdfast.Node

	t           *testing.T
	environment map[string]string
	stdin       string
}

func startPlayerNode(t *testing.T, configure func(*holdfast.Config)) *playerNode {
	t.Helper()
	type player struct{ actor.State }
	class := actor.ClassOf(func(_ context.Context, s actor.State) (*player, error) { return &player{s}, nil },
		actor.Method("put", func(p *player, ctx context.Context, key string) (any, error) {
			if key == "" {
				return nil, p.Storage().DeleteAll(ctx)
			}
			return nil, actor.Put(ctx, p.Storage(), key, map[string]string{"is": key})
		}))
	cfg := holdfast.Config{
		Dir: t.TempDir(), Name: "n1", AdminAddr: "127.0.0.1:0", Shards: 2, Classes: map[string]actor.Class{}, Log: slog.New(slog.DiscardHandler),
	}
	configure(&cfg)
	node, err := holdfast.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Close() })
	protected := class
	protected.Protected = true
	if err := node.SetClasses(map[string]actor.Class{"arena/Player": class, "Vault": protected}); err != nil {
		t.Fatal(err)
	}
	return &playerNode{Node: node, t: t, environment: map[string]string{"HOLDFAST_ADMIN": node.AdminAddr().String()}}
}

func (n *playerNode) put(name, key string) {
	n.t.Helper()
	if _, err := actor.Invoke[any](n.t.Context(), n.Object("arena/Player", name), "put", key); err != nil {
		n.t.Fatal(err)
	}
}

// want runs a command, in which P stands for the class, and matches its output with single spaces.
func (n *playerNode) want(code int, pattern, line string) (output string) {
	n.t.Helper()
	var out bytes.Buffer
	got := Run(n.t.Context(), Program{}, strings.Fields(strings.Replace(line, " P", " arena/Player", 1)), IOStreams{
		LookupEnv: func(name string) (string, bool) { value, ok := n.environment[name]; return value, ok },
		Stdin:     strings.NewReader(n.stdin), Stdout: &out, Stderr: &out,
	})
	output = strings.Join(strings.Fields(out.String()), " ")
	if got != code || !regexp.MustCompile(pattern).MatchString(output) {
		n.t.Errorf("%s = %d, want %d and %s in:\n%s", line, got, code, pattern, &out)
	}
	return output
}

func TestObjectCommandsRead(t *testing.T) {
	t.Parallel()
	n := startPlayerNode(t, func(*holdfast.Config) {})
	for _, name := range []string{"ann", "..", "a/b&c", "\x1b[2J"} {
		n.put(name, "gold")
	}
	n.put("ann", "\u009bhat")
	for _, name := range []string{"a0", "a1", "a2", "a3", "erased"} { // more than a page
		n.put(name, "gold")
		n.put(name, "")
	}
	const row = ` \d [0-9a-f]{64}`
	n.want(0, `^NAME SHARD ID "\\x1b\[2J"`+row+` \.\.`+row+` a/b&c`+row+` ann`+row+`$`, "objects list P --limit 1 --all")
	first := n.want(0, `ID a/b&c`+row+` There are more`, "objects list P --prefix a --limit 1")
	n.want(0, `ID ann`+row+`$`, "objects list P --prefix a --limit 1 "+first[strings.Index(first, "--cursor"):])
	n.want(0, `arena/Player 0 4 n1`, "classes")
	n.want(0, `name ann .* owner n1, shard \d .* keys 2, 38 bytes`, "objects show P --id "+n.Object("arena/Player", "ann").ID().String())
	n.want(0, `"name": "\.\.".*"stored": true`, "objects show P .. -o json")
	n.want(0, `VALUE gold json 13 \{"is":"gold"\} "\\u009bhat" json 14 \{"is":"\\u009bhat"\}$`, "objects get P ann --limit 1 --all")
	n.want(0, `VALUE$`, "objects get P ann --prefix x")
	n.want(0, `^\{ "is": "gold" \}$`, "objects get P a/b&c gold")
	n.want(exitFailure, "no_key, status 404", "objects get P ann gol")
	for _, line := range []string{
		"unquarantine P nobody", "clear-idempotency-keys P nobody",
		"show P nobody", "get P nobody", "export P nobody file", "evict P nobody -y", "delete P nobody -y",
	} {
		n.want(exitFailure, "no_object, status 404", "objects "+line)
	}
	n.want(exitFailure, "unknown_class", "objects list Pub")
	n.want(exitFailure, "bad_cursor", "objects list P --cursor ?")
	n.want(exitFailure, "1 to 1000", "objects list P --limit 0")
	n.want(exitUsage, `CLASS NAME \[KEY\]`, "objects get P")
	n.want(exitUsage, "did you mean objects", "unquarantine")
}

func TestObjectCommandsChange(t *testing.T) {
	t.Parallel()
	n, file := startPlayerNode(t, func(*holdfast.Config) {}), filepath.Join(t.TempDir(), "ann")
	n.put("ann", "gold")
	n.want(0, "Exported", "objects export P ann "+file)
	for _, n.stdin = range []string{"", "n\n", "\n"} {
		for _, line := range []string{"delete P ann", "evict P ann", "import P ann --replace " + file} {
			n.want(exitFailure, `\[y/N\] .*nothing was changed`, "objects "+line)
		}
	}
	n.stdin = "y\n"
	n.want(0, "Evicted|not in memory", "objects evict P ann")
	n.want(0, "state not in memory version 0 keys 1", "objects show P ann")
	n.want(exitFailure, "add --replace", "objects import P ann "+file)
	n.want(0, "Deleted arena/Player ann", "objects delete P ann")
	n.want(exitFailure, "no_object", "objects show P ann")
	n.want(exitFailure, `another object, which has the name "ann".*status 400`, "objects import P bob "+file)
	n.want(exitFailure, "^[^(]*objects_test.go is not a valid export", "objects import P bob objects_test.go")
	for _, node := range []*playerNode{n, startPlayerNode(t, func(*holdfast.Config) {})} {
		node.want(0, "Imported", "objects import P ann "+file)
		node.want(0, `"is": "gold"`, "objects get P ann gold")
	}
}

func TestProtectedObjectCannotBeChanged(t *testing.T) {
	t.Parallel()
	n, file := startPlayerNode(t, func(*holdfast.Config) {}), filepath.Join(t.TempDir(), "v")
	if _, err := actor.Invoke[any](t.Context(), n.Object("Vault", "v"), "put", "gold"); err != nil {
		t.Fatal(err)
	}
	n.want(0, "Exported", "objects export Vault v "+file)
	n.want(exitFailure, "protected, status 403", "objects delete Vault v -y")
	n.want(exitFailure, "protected, status 403", "objects import Vault v --replace -y "+file)
	n.want(0, `"is": "gold"`, "objects get Vault v gold")
}

func TestObjectCommandsObeyRoles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	audit, err := os.Create(filepath.Join(dir, "audit"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { audit.Close() })
	for _, role := range []string{"read", "operate", "data", "operate,data"} {
		_, token, _ := runCommand(t, nil, "admin-token", strings.ReplaceAll(role, ",", "-"), "--role", role, "--tokens-file", dir+"/tokens")
		if err := os.WriteFile(filepath.Join(dir, role), []byte(token), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	n := startPlayerNode(t, func(c *holdfast.Config) { c.AdminTokensFile, c.AuditLog = dir+"/tokens", audit })
	n.put("ann", "gold")
	as := func(role string) string { return " --admin-token-file " + filepath.Join(dir, role) }
	n.want(0, `"keys": 1,.*"errors": null`, "objects show P ann -o json"+as("read"))
	n.want(0, "ann", "objects list P"+as("read"))
	for line, role := range map[string]string{
		"get P ann": "operate", "get P ann gold": "operate", "export P ann x": "operate", "evict P ann -y": "data",
		"delete P ann -y": "operate", "delete P ann --yes": "data",
	} {
		n.want(exitFailure, "role_required", "objects "+line+as(role))
	}
	n.want(0, "Deleted", "objects delete P ann -y"+as("operate,data"))
	log, err := os.ReadFile(audit.Name())
	if want := `"stage":"started".*"operator":"operate-data".*"method":"DELETE".*name=ann`; err != nil || !regexp.MustCompile(want).Match(log) {
		t.Errorf("the audit log lacks %s (%v):\n%s", want, err, log)
	}
}

func TestHelpGroupsCommandsAndFlags(t *testing.T) {
	_, help, _ := runCommand(t, nil, "--help")
	for _, want := range []string{
		`\nObjects:\n  calls .*\n  classes .*\n  objects .*\n  sql .*\n  top .*\n\n`,
		`\nOther commands:\n  completion .*\n  version .*\n\n`,
		`\nFlags:\n  -h, --help .*\n\n`, // every other flag has a group
		`\nBackup flags:\n +--backup-`,
	} {
		if !regexp.MustCompile(want).MatchString(help) {
			t.Errorf("the help does not match %s:\n%s", want, help)
		}
	}
}

// An upload that stalls does not keep the object from running, and leaves no file behind.
func TestStalledImportDoesNotStopObject(t *testing.T) {
	t.Parallel()
	var dir string
	n := startPlayerNode(t, func(c *holdfast.Config) { dir = c.Dir })
	n.put("ann", "gold")
	name := filepath.Join(t.TempDir(), "ann")
	n.want(0, "Exported", "objects export P ann "+name)
	file, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	// Both responses show that the node has read the whole file, instead of giving up on the client.
	for endpoint, want := range map[string]string{"import": `"bytes"`, "sql/import": "read page 1: unexpected EOF"} {
		body, upload := io.Pipe()
		address := fmt.Sprintf("http://%s/api/v1/object/%s?class=arena/Player&name=ann&replace=true", n.AdminAddr(), endpoint)
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, address, body)
		if err != nil {
			t.Fatal(err)
		}
		request.ContentLength = int64(len(file))
		request.Header.Set("Expect", "100-continue") // so that the first write returns only once the node reads
		result := make(chan string, 1)
		go func() {
			response, err := (&http.Transport{DisableKeepAlives: true, ExpectContinueTimeout: time.Hour}).RoundTrip(request)
			if err != nil {
				result <- err.Error()
				return
			}
			defer response.Body.Close()
			text, _ := io.ReadAll(response.Body)
			result <- string(text)
		}()
		upload.Write(file[:1])
		n.put("ann", "hat")
		upload.Write(file[1:])
		upload.Close()
		if got := <-result; !strings.Contains(got, want) {
			t.Errorf("%s = %s, want %s", endpoint, got, want)
		}
		if files, err := os.ReadDir(filepath.Join(dir, "snapshots")); len(files) > 0 || err != nil {
			t.Errorf("after the %s, the directory of uploads has %v, %v, want nothing", endpoint, files, err)
		}
	}
}

func TestImportLargerThanDiskIsRejectedUnread(t *testing.T) {
	t.Parallel()
	n := startPlayerNode(t, func(*holdfast.Config) {})
	address := fmt.Sprintf("http://%s/api/v1/object/import?class=arena/Player&name=ann", n.AdminAddr())
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, address, iotest.ErrReader(errors.New("the node read the file")))
	if err != nil {
		t.Fatal(err)
	}
	request.ContentLength = 1 << 60
	request.Header.Set("Expect", "100-continue")
	response, err := (&http.Transport{DisableKeepAlives: true, ExpectContinueTimeout: time.Hour}).RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); !strings.Contains(string(text), "not enough disk space") {
		t.Errorf("response = %s, want an error about disk space", text)
	}
}

func TestJSONOutputEscapesControlCharacters(t *testing.T) {
	t.Parallel()
	const hostile, escaped = "é\x7f\u009b2J\u202e\U000e0041", `"é\u007f\u009b2J\u202e\udb40\udc41"`
	n := startPlayerNode(t, func(*holdfast.Config) {})
	n.put(hostile, hostile)
	for _, line := range []string{"list P", "show P " + hostile, "get P " + hostile, "get P " + hostile + " " + hostile} {
		output := n.want(0, regexp.QuoteMeta(escaped), "objects "+line+" -o json")
		if strings.ContainsAny(output, "\x7f\u009b\u202e\U000e0041") {
			t.Errorf("objects %q prints control characters: %q", line, output)
		}
	}
}

// The idempotency keys of a deleted object remain, so they can be cleared although the object is missing.
func TestKeysOfDeletedObjectCanBeCleared(t *testing.T) {
	t.Parallel()
	n := startPlayerNode(t, func(c *holdfast.Config) {
		c.Classes["Note"] = actor.Class{New: func(_ context.Context, s actor.State) (http.Handler, error) {
			return http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { s.Storage().Put(r.Context(), "k", nil) }), nil
		}}
	})
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "/", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	response, err := n.Object("Note", "a").Do(actor.WithIdempotencyKey(t.Context(), "first"), request)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	n.want(0, "no strikes", "objects unquarantine Note a")
	n.want(0, "Deleted", "objects delete Note a -y")
	n.want(exitFailure, "no_object", "objects show Note a")
	n.want(0, "Cleared", "objects clear-idempotency-keys Note a")
	n.want(exitFailure, "no_object", "objects clear-idempotency-keys Note a")
}
