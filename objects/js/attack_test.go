package js

import (
	"io"
	"net/http"
	"net/url"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// listener is a server that tells what has arrived of a request's body.
type listener chan string

func (l listener) RoundTrip(r *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(r.Body)
	l <- string(body)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, nil
}

// Each chunk of a body passes the output gate, not only the head of its request.
func TestStreamedBodiesPassTheOutputGate(t *testing.T) {
	for lost, want := range map[bool]string{false: "paid", true: ""} {
		synctest.Test(t, func(t *testing.T) {
			server := make(listener, 1)
			o := alone(t, Config{Fetch: server}, thing(`
				if (path === "/open") {
					const body = new ReadableStream({ start: (c) => void (this.body = c) });
					fetch("http://bank/", { method: "POST", body }).catch(() => {});
				} else {
					await this.storage.put("paid", 1);
					this.body.enqueue(new TextEncoder().encode("paid"));
					this.body.close();
				}
				return new Response("");`))
			answers(t, o, "/open", "")
			synctest.Wait()
			if lost {
				o.LoseNext()
			}
			o.Call("POST", "/pay", "")
			if got := <-server; got != want {
				t.Errorf("the write is lost: %v; the server gets %q, want %q", lost, got, want)
			}
		})
	}
}

func TestFieldsOfFormsAreBounded(t *testing.T) {
	result(t, `const headers = { "Content-Type": "application/x-www-form-urlencoded" };
		return new Response("a&".repeat(1e5), { headers }).formData().catch((e) => e.name)`, `"RangeError"`)
}

// A socket that no response connects does not stay, and keeps no more than a bound meanwhile.
func TestUnconnectedSocketsAreGivenUp(t *testing.T) {
	o := alone(t, Config{}, thing(`
		const socket = new WebSocketPair()[1];
		this.ctx.acceptWebSocket(socket);
		if (path === "/flood") for (let i = 0; i < 20; i++) socket.send(new ArrayBuffer(1 << 20));
		return Response.json(this.ctx.getWebSockets().length);`))
	answers(t, o, "/", "1")
	answers(t, o, "/", "1")
	answers(t, o, "/flood", "0")
}

func TestRequestWithoutAHostKeepsItsPath(t *testing.T) {
	r := &http.Request{URL: &url.URL{Path: "/public/admin"}}
	if got := incoming(t.Context(), r, "http", web.Body{}).URL; got != "http://unknown.invalid/public/admin" {
		t.Errorf("the URL is %s", got)
	}
}
