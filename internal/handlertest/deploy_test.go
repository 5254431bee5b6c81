package handlertest

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

const echoProject = `
import { DurableObject } from "cloudflare:workers";
export class Echo extends DurableObject {
	echo(text) { return text; }
	async fetch(request) {
		if (!request.headers.has("Upgrade")) return new Response(await request.text());
		const pair = new WebSocketPair();
		this.ctx.acceptWebSocket(pair[1]);
		return new Response(null, { status: 101, webSocket: pair[0] });
	}
}
export default {
	async fetch(request, env) {
		const [, , name, kind] = new URL(request.url).pathname.split("/");
		const stub = env.Echo.get(env.Echo.idFromName(name));
		return kind === "rpc" ? new Response(await stub.echo(await request.text())) : stub.fetch(request);
	},
};`

// Nodes activate a deployment independently, so a Worker may run before its object's owner has the
// class.
func TestWorkerWaitsForOwnerToLoadClass(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a whole cluster")
	}
	clustersim.Bubble(t, func(t *testing.T) {
		c := &testCluster{t: t, deployments: make(map[string]int)}
		defer func() { c.Close() }()
		c.start()
		b := &bundle.Bundle{
			Script: "echo", Main: "echo.js", CompatibilityDate: "2026-12-01", Routes: []string{"*/echo/*"},
			Modules:    []bundle.Module{{Name: "echo.js", Kind: bundle.ModuleJS, Body: []byte(echoProject)}},
			Objects:    []bundle.Binding{{Name: "Echo", Class: "Echo"}},
			Migrations: []bundle.Migration{{Tag: "v1", New: []string{"Echo"}}},
		}
		c.upload(b)()
		time.Sleep(2 * time.Second)
		name := 0
		for c.Owner("echo/Echo", fmt.Sprint(name)) != c.owner {
			name++
		}
		url := fmt.Sprintf("%s/echo/%d/", c.gateway.URL(), name)

		// Remove the class from the owner. Deploying any project registers all classes again,
		// provided that its bundle is stored on another node.
		other := *b
		var deployOther func()
		for i := 0; deployOther == nil || c.Owner("js/stored-bundle", must(other.Hash())) == c.owner; i++ {
			other.Script, other.Routes = fmt.Sprint("other", i), []string{"*/other/*"}
			deployOther = c.upload(&other)
		}
		c.check(c.owner.Running().SetClasses(nil))
		var requests sync.WaitGroup
		for _, kind := range []string{"fetch", "rpc"} {
			requests.Go(func() {
				if r := do(t.Context(), c.http, http.MethodPost, url+kind, "", []byte("hello")); r.Status != http.StatusOK || r.Body != "hello" {
					t.Errorf("%s = %v, want 200 hello", kind, r)
				}
			})
		}
		requests.Go(func() {
			conn, resp, err := (&websocket.Dialer{NetDialContext: c.Dial}).DialContext(t.Context(), "ws"+url[len("http"):], nil)
			if err != nil {
				t.Errorf("WebSocket upgrade: %v", err)
				return
			}
			resp.Body.Close()
			conn.Close()
		})
		time.Sleep(2 * time.Second)
		deployOther()
		requests.Wait()
	})
}
