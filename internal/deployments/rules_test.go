package deployments

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// A Worker gets only the requests that the rules allow for its project, and sees them as the rules did.
func TestWorkersSeeWhatTheRulesAllow(t *testing.T) {
	rules, keys := filepath.Join(t.TempDir(), "rules"), filepath.Join(t.TempDir(), "keys")
	for path, content := range map[string]string{rules: `{"rules": [{"who": "anyone", "worker": "shop", "methods": ["GET /", "GET /health"]}]}`, keys: ""} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const source = `
		import { DurableObject, WorkerEntrypoint } from "cloudflare:workers";
		export class API extends WorkerEntrypoint { echo(text) { return text } }
		export class Room extends DurableObject {
			async fetch(request) {
				const url = new URL(request.url);
				return new Response(await this.env.API.echo(url.hostname + url.pathname));
			}
		}
		export default { fetch: (request, env) => env.ROOM.getByName("a").fetch(request) };`
	runCluster(t, "a", func(c *testCluster) {
		for _, name := range []string{"shop", "blog"} {
			b := newProject(name, source)
			b.Routes, b.Objects = []string{name + ".example"}, []bundle.Binding{{Name: "ROOM", Class: "Room"}}
			b.Services = []bundle.Service{{Binding: "API", Script: name, Entrypoint: "API"}}
			c.deploy(b)
		}
		for _, test := range []struct{ target, header, want string }{
			{"/", "Host: shop.example", "200 shop.example/"},
			{"/", "Host: blog.example", "401 "},
			{"/%68ealth", "Host: Shop.example.", "200 shop.example/health"},
			{"x:@evil.test/reset", "Host: shop.example", "400 "},
			{"/", "Host: shop.example\r\nJs-Service-Chain: 32 1", "200 shop.example/"},
		} {
			conn, err := c.Dial(c.t.Context(), "tcp", "a:80")
			c.check(err)
			fmt.Fprintf(conn, "GET %s HTTP/1.1\r\n%s\r\n\r\n", test.target, test.header)
			response, err := http.ReadResponse(bufio.NewReader(conn), nil)
			c.check(err)
			body, _ := io.ReadAll(response.Body)
			response.Body.Close()
			conn.Close()
			if got := fmt.Sprintf("%d %s", response.StatusCode, body); !strings.HasPrefix(got, test.want) {
				c.t.Errorf("GET %s with %q = %s, want %s", test.target, test.header, got, test.want)
			}
		}
	}, func(config *holdfast.Config) { config.Auth = &holdfast.AuthConfig{RulesFile: rules, KeysFile: keys} })
}

func TestWorldWritableBundleIsRejected(t *testing.T) {
	file := filepath.Join(t.TempDir(), "bundle")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(file, 0o666); err != nil {
		t.Fatal(err)
	}
	if _, err := NewFileWatcher(&holdfast.Config{}, ScriptHostOptions{}, file); err == nil || !strings.Contains(err.Error(), "world-writable") {
		t.Errorf("NewFileWatcher = %v, want an error about the file's mode", err)
	}
}
