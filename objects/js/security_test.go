package js

import (
	"io"
	"net/http"
	"net/url"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// bodyRecorder is a transport that sends the whole body of each request on the channel.
type bodyRecorder chan string

func (l bodyRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(r.Body)
	l <- string(body)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, nil
}

// The output gate holds back each chunk of a streamed request body, not only the request headers.
func TestStreamedBodiesPassTheOutputGate(t *testing.T) {
	for lost, want := range map[bool]string{false: "paid", true: ""} {
		synctest.Test(t, func(t *testing.T) {
			server := make(bodyRecorder, 1)
			o := startObject(t, Config{Fetch: server}, classWithFetch(`
				if (path === "/open") {
					const body = new ReadableStream({ start: (c) => void (this.body = c) });
					fetch("http://bank/", { method: "POST", body }).catch(() => {});
				} else {
					await this.storage.put("paid", 1);
					this.body.enqueue(new TextEncoder().encode("paid"));
					this.body.close();
				}
				return new Response("");`))
			expectResponse(t, o, "/open", "")
			synctest.Wait()
			if lost {
				o.LoseNextBatch()
			}
			o.Call("POST", "/pay", "")
			if got := <-server; got != want {
				t.Errorf("the write is lost: %v; the server gets %q, want %q", lost, got, want)
			}
		})
	}
}

func TestFormFieldLimit(t *testing.T) {
	expectResult(t, `const headers = { "Content-Type": "application/x-www-form-urlencoded" };
		return new Response("a&".repeat(1e5), { headers }).formData().catch((e) => e.name)`, `"RangeError"`)
}

// A socket whose upgrade never completes is discarded, and its buffer is limited.
func TestUnconnectedSocketsAreDiscarded(t *testing.T) {
	o := startObject(t, Config{}, classWithFetch(`
		const socket = new WebSocketPair()[1];
		this.ctx.acceptWebSocket(socket);
		if (path === "/flood") for (let i = 0; i < 20; i++) socket.send(new ArrayBuffer(1 << 20));
		return Response.json(this.ctx.getWebSockets().length);`))
	expectResponse(t, o, "/", "1")
	expectResponse(t, o, "/", "1")
	expectResponse(t, o, "/flood", "0")
}

func TestRequestWithoutAHostKeepsItsPath(t *testing.T) {
	r := &http.Request{URL: &url.URL{Path: "/public/admin"}}
	if got := incoming(t.Context(), r, "http", web.Body{}).URL; got != "http://unknown.invalid/public/admin" {
		t.Errorf("the URL is %s", got)
	}
}
