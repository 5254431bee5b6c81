package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// keyedLoad sends requests with idempotency keys and retries them on other nodes until they
// succeed.
type keyedLoad struct {
	client *http.Client
	urls   atomic.Pointer[[]string] // base URLs of the running nodes

	mu      sync.Mutex // guards the following fields
	numbers map[keyedRequest]int64
	retries int
}

// keyedRequest is a counter increment with an idempotency key.
type keyedRequest struct {
	counter, key string
}

func newKeyedLoad(t *testing.T, urls ...string) *keyedLoad {
	t.Helper()
	l := &keyedLoad{client: newClient(t, nil), numbers: make(map[keyedRequest]int64)}
	l.urls.Store(&urls)
	return l
}

// run increments every counter from many clients. Midway through the requests, it calls half().
func (l *keyedLoad) run(t *testing.T, counters, calls int, half func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var clients sync.WaitGroup
	for i := range calls {
		clients.Go(func() {
			for c := range counters {
				l.call(ctx, t, keyedRequest{fmt.Sprintf("c%d", c), fmt.Sprintf("key-%d", i)}, i+c)
			}
		})
	}
	poll := time.NewTicker(time.Millisecond)
	defer poll.Stop()
	for done := 0; done < counters*calls/2 && ctx.Err() == nil; {
		<-poll.C
		l.mu.Lock()
		done = len(l.numbers)
		l.mu.Unlock()
	}
	half()
	clients.Wait()
	if t.Failed() {
		t.FailNow()
	}
}

// call retries a request until it succeeds and records the counter value.
func (l *keyedLoad) call(ctx context.Context, t *testing.T, c keyedRequest, first int) {
	t.Helper()
	pause := time.NewTicker(20 * time.Millisecond)
	defer pause.Stop()
	for try := first; ; try++ {
		urls := *l.urls.Load()
		number, _, err := l.send(ctx, urls[try%len(urls)], c)
		l.mu.Lock()
		if err == nil {
			l.numbers[c] = number
			l.mu.Unlock()
			return
		}
		l.retries++
		l.mu.Unlock()
		if status, ok := errors.AsType[*statusError](err); ok && status.status < 500 && !strings.Contains(status.body,
			"idempotency_in_progress") {
			t.Errorf("%+v: %v", c, err)
			return
		}
		select {
		case <-pause.C:
		case <-ctx.Done():
			t.Errorf("%+v did not succeed within a minute: %v", c, err)
			return
		}
	}
}

func (l *keyedLoad) send(ctx context.Context, url string, c keyedRequest) (number int64, replayed bool, err error) {
	status, header, body, err := sendKeyed(ctx, l.client, url+"/objects/Counter/"+c.counter+"/increment", c.key, "")
	if err != nil {
		return 0, false, err
	}
	if status != http.StatusOK {
		return 0, false, &statusError{method: http.MethodPost, url: url, status: status, body: body}
	}
	var result struct{ Value int64 }
	err = json.Unmarshal([]byte(body), &result)
	return result.Value, header.Get("Idempotency-Replayed") == "true", err
}

func sendKeyed(ctx context.Context, client *http.Client, url, key, body string) (status int, header http.Header, result string, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return 0, nil, "", err
	}
	r.Header.Set("Idempotency-Key", key)
	r.GetBody = nil // disables retries in net/http
	resp, err := client.Do(r)
	if err != nil {
		return 0, nil, "", err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	return resp.StatusCode, resp.Header, string(data), err
}

// check verifies that every request ran exactly once and that its response is replayed.
func (l *keyedLoad) check(t *testing.T, counters, calls int) {
	t.Helper()
	for c := range counters {
		var got []int64
		for i := range calls {
			call := keyedRequest{fmt.Sprintf("c%d", c), fmt.Sprintf("key-%d", i)}
			got = append(got, l.numbers[call])
			urls := *l.urls.Load()
			again, replayed, err := l.send(t.Context(), urls[i%len(urls)], call)
			if err != nil || again != l.numbers[call] || !replayed {
				t.Errorf("%+v again = %d, replayed %t, %v, want %d", call, again, replayed, err, l.numbers[call])
			}
		}
		slices.Sort(got)
		for i, number := range got {
			if number != int64(i+1) {
				t.Fatalf("counter %d gave the numbers %v, want 1 to %d", c, got, calls)
			}
		}
	}
	t.Logf("%d calls, %d of them sent again", counters*calls, l.retries)
}

// A request that is retried after the node was killed and restarted takes effect exactly once.
func TestIdempotencyKeysSurviveKill(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := startProcess(t, dir)
	l := newKeyedLoad(t, p.url)
	l.run(t, 8, 40, func() {
		p.kill(t)
		p = startProcess(t, dir)
		l.urls.Store(&[]string{p.url})
	})
	l.check(t, 8, 40)
	checkIdempotencyErrors(t, l.client, p.url)
	if code := p.stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code after SIGTERM = %d, want 0\n%s", code, p.stderr)
	}
}

// After a failover, the new owner replays the responses of the old one.
func TestIdempotencyKeysSurviveFailover(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real processes")
	}
	t.Parallel()
	c := startProcesses(t, 3, "--shards", "8")
	l := newKeyedLoad(t, c.url(0), c.url(1), c.url(2))
	awaitSettled(t, l.client, c.nodes[1], 3) // wait for full replication
	l.run(t, 16, 20, func() {
		c.nodes[0].kill(t)
		l.urls.Store(&[]string{c.url(1), c.url(2)})
	})
	l.check(t, 16, 20)
	checkIdempotencyErrors(t, l.client, c.url(1))
	checkIdempotencyErrors(t, l.client, c.url(2))
}

// checkIdempotencyErrors checks the error responses of gateways and owners.
func checkIdempotencyErrors(t *testing.T, client *http.Client, url string) {
	t.Helper()
	for i := range 8 { // several shards, so that some requests are forwarded
		object := fmt.Sprintf("%s/objects/ChatRoom/codes-%d/messages", url, i)
		for _, c := range []struct {
			key, body string
			status    int
			code      string
		}{
			{"first", `{"username":"ada","text":"hello"}`, 200, `{"success":true}`},
			{`"first"`, `{"username":"ada","text":"hello"}`, 200, `{"success":true}`},
			{"first", `{"username":"ada","text":"goodbye"}`, 422, "idempotency_key_reused"},
			{"a, b", "{}", 400, "bad_idempotency_key"},
			{"long", strings.Repeat("x", 1<<20+1), 413, "body_too_large"},
		} {
			status, _, body, err := sendKeyed(t.Context(), client, object, c.key, c.body)
			if err != nil || status != c.status || !strings.Contains(body, c.code) {
				t.Errorf("%s with the key %s = %d %s, %v, want %d %s", object, c.key, status, body, err, c.status, c.code)
			}
		}
	}
	history, err := tryHTTP(t.Context(), client, http.MethodGet, url+"/objects/ChatRoom/codes-0/messages", "")
	if n := strings.Count(string(history), `"hello"`); err != nil || n != 1 {
		t.Errorf("the room has the message %d times, %v, want once: %s", n, err, history)
	}
}
