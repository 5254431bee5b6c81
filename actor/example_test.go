package actor_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
)

// Poll counts votes and broadcasts them to WebSocket clients. It closes one day after the first
// vote.
type Poll struct {
	state actor.State
	votes map[string]int // a cache of the stored counts
}

// NewPoll is the constructor of the class. It runs before any event.
func NewPoll(ctx context.Context, state actor.State) (http.Handler, error) {
	p := &Poll{state: state, votes: make(map[string]int)}
	entries, err := actor.List[int](ctx, state.Storage(), actor.ListOptions{Prefix: "vote:"})
	for _, e := range entries {
		p.votes[strings.TrimPrefix(e.Key, "vote:")] = e.Value
	}
	return p, err
}

// ServeHTTP handles one request at a time, so it needs no lock. The response and the broadcast are
// held until the vote is durable.
func (p *Poll) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var err error
	switch r.Method + " " + r.URL.Path {
	case "GET /":
		err = json.NewEncoder(w).Encode(p.votes)
	case "GET /watch":
		_, err = p.state.AcceptSocket(w, r, actor.SocketOptions{})
	case "POST /vote":
		err = p.vote(r.Context(), r.FormValue("for"))
	default:
		http.NotFound(w, r)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

func (p *Poll) vote(ctx context.Context, choice string) error {
	st := p.state.Storage()
	if closed, _, err := actor.Get[bool](ctx, st, "closed"); err != nil || closed {
		return errors.Join(err, errors.New("the poll is closed"))
	}
	if len(p.votes) == 0 {
		if err := st.SetAlarm(ctx, time.Now().Add(24*time.Hour)); err != nil {
			return err
		}
	}
	// The alarm, the vote and the broadcast commit atomically.
	if err := actor.Put(ctx, st, "vote:"+choice, p.votes[choice]+1); err != nil {
		return err
	}
	p.votes[choice]++
	return p.broadcast(ctx, choice)
}

// Alarm closes the poll. If the node is down when the alarm is due, the alarm runs later.
func (p *Poll) Alarm(ctx context.Context, _ actor.AlarmInfo) error {
	if err := actor.Put(ctx, p.state.Storage(), "closed", true); err != nil {
		return err
	}
	return p.broadcast(ctx, "closed")
}

func (p *Poll) broadcast(ctx context.Context, text string) error {
	return p.state.Broadcast(ctx, actor.Message{Kind: actor.Text, Data: []byte(text)}, actor.BroadcastOptions{})
}

// A class consists of a constructor and optional settings.
func Example() {
	classes := map[string]actor.Class{
		"Poll": {New: NewPoll, HandlerTimeout: 5 * time.Second},
	}
	_ = classes // for holdfast.Config
}

// Choose is a typed method.
func (p *Poll) Choose(ctx context.Context, choice string) (votes map[string]int, err error) {
	if choice == "" {
		return nil, &actor.Error{Status: http.StatusBadRequest, Code: "no_choice", Message: "A choice is required."}
	}
	return p.votes, p.vote(ctx, choice)
}

// A class with typed methods. Clients call this one by POST /vote with a JSON string.
func ExampleClassOf() {
	start := func(_ context.Context, state actor.State) (*Poll, error) {
		return &Poll{state: state, votes: make(map[string]int)}, nil
	}
	classes := map[string]actor.Class{
		"Poll": actor.ClassOf(start, actor.Method("vote", (*Poll).Choose)),
	}
	_ = classes // for holdfast.Config
}

// Another object calls the same method.
func ExampleInvoke() {
	_ = func(ctx context.Context, poll actor.Stub) error {
		_, err := actor.Invoke[map[string]int](ctx, poll, "vote", "tea")
		if rejected, ok := errors.AsType[*actor.Error](err); ok {
			return fmt.Errorf("vote rejected: %s", rejected.Message)
		}
		return err // nil, or a runtime error such as ErrOutcomeUnknown
	}
}

// A request to an external service is a yield point. Other events run meanwhile, so values read
// earlier may be stale.
func ExampleState_Outside() {
	_ = func(ctx context.Context, state actor.State, url string) error {
		var status int
		err := state.Outside(ctx, func(context.Context) error {
			resp, err := http.Get(url) //nolint:gosec // an example
			if err == nil {
				status = resp.StatusCode
				err = resp.Body.Close()
			}
			return err
		})
		if err != nil {
			return err
		}
		return actor.Put(ctx, state.Storage(), "status", status)
	}
}

// A transaction is rolled back when its function returns an error.
func ExampleStorage_Transaction() {
	_ = func(ctx context.Context, state actor.State, from, to string, amount int) error {
		return state.Storage().Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
			has, _, err := actor.Get[int](ctx, tx, from)
			if err != nil {
				return err
			}
			gets, _, err := actor.Get[int](ctx, tx, to)
			if err != nil {
				return err
			}
			if err := actor.Put(ctx, tx, to, gets+amount); err != nil {
				return err
			}
			if has < amount {
				return errors.New("insufficient funds") // rolls back the Put above
			}
			return actor.Put(ctx, tx, from, has-amount)
		})
	}
}

func TestPollExample(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		poll := actortest.NewObject(t, actor.Class{New: NewPoll}, nil)
		expect := func(method, path string, status int, body string) {
			t.Helper()
			if gotStatus, got, err := poll.Call(method, path, ""); gotStatus != status || got != body {
				t.Errorf("%s = %d %q, %v, want %d %q", path, gotStatus, got, err, status, body)
			}
		}
		watcher := poll.Dial("/watch")
		for _, choice := range []string{"tea", "coffee", "tea"} {
			expect("POST", "/vote?for="+choice, http.StatusOK, "")
		}
		time.Sleep(25 * time.Hour)
		expect("GET", "/", http.StatusOK, `{"coffee":1,"tea":2}`+"\n")
		expect("POST", "/vote?for=tea", http.StatusBadRequest, "the poll is closed\n")
		synctest.Wait()
		if got := fmt.Sprint(watcher.Received()); got != "[tea coffee tea closed]" {
			t.Errorf("the watcher received %s", got)
		}
	})
}
