package host_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// quiz is a class with typed methods. It handles no other requests.
type quiz struct {
	state   actor.State
	players []string
}

type joinRequest struct {
	Player string
	Seat   int
}

type joinReply struct{ Players []string }

func newQuiz(ctx context.Context, state actor.State) (*quiz, error) {
	players, _, err := actor.Get[[]string](ctx, state.Storage(), "players")
	return &quiz{state: state, players: players}, err
}

func (q *quiz) join(ctx context.Context, in joinRequest) (joinReply, error) {
	if len(q.players) == 2 {
		return joinReply{}, &actor.Error{Status: http.StatusConflict, Code: "quiz_full", Message: "The quiz has 2 players."}
	}
	q.players = append(q.players, in.Player)
	return joinReply{q.players}, actor.Put(ctx, q.state.Storage(), "players", q.players)
}

func (q *quiz) wake(ctx context.Context, after time.Duration) (struct{}, error) {
	return struct{}{}, q.state.Storage().SetAlarm(ctx, time.Now().Add(after))
}

// invite adds a player to another quiz.
func (q *quiz) invite(ctx context.Context, in joinRequest) (joinReply, error) {
	other := q.state.Object("Quiz", "other")
	return actor.Invoke[joinReply](ctx, other, "join", in)
}

func (q *quiz) broken(context.Context, struct{}) (struct{}, error) {
	return struct{}{}, errors.New("secret: the password is x")
}

// Alarm implements actor.AlarmHandler.
func (q *quiz) Alarm(ctx context.Context, _ actor.AlarmInfo) error {
	return actor.Put(ctx, q.state.Storage(), "players", []string{"the alarm"})
}

func quizMethods() []actor.MethodOf[*quiz] {
	return []actor.MethodOf[*quiz]{
		actor.Method("join", (*quiz).join), actor.Method("invite", (*quiz).invite),
		actor.Method("wake", (*quiz).wake), actor.Method("broken", (*quiz).broken),
	}
}

// quizBubble runs a test on a node with the class Quiz. The test receives a function that sends a
// request to the object "a" and returns the status and body.
func quizBubble(t *testing.T, test func(n *hosttest.Node, call func(method, path, body string) string)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := hosttest.New(t, host.Config{Classes: map[string]actor.Class{"Quiz": actor.ClassOf(newQuiz, quizMethods()...)}})
		test(n, func(method, path, body string) string {
			resp, response, err := n.StartCall(n.Target("Quiz", "a"), method, path, body).Wait()
			if err != nil {
				t.Fatal(err)
			}
			return fmt.Sprint(resp.StatusCode, " ", strings.TrimSpace(response))
		})
	})
}

func TestMethodsOfAClass(t *testing.T) {
	quizBubble(t, func(n *hosttest.Node, call func(method, path, body string) string) {
		for _, c := range []struct{ method, path, body, want string }{
			{"POST", "/join", `{"Player":"ada","Seat":1,"FieldOfTheNextVersion":true}`, `200 {"Players":["ada"]}`},
			{"POST", "/join", ``, `200 {"Players":["ada",""]}`},
			{"POST", "/join", `{"Player":"grace"}`, `409 {"error":{"code":"quiz_full","message":"The quiz has 2 players.","id":""}}`},
			{
				"POST", "/join", `{"Player":1}`,
				`400 {"error":{"code":"bad_argument","message":"Invalid argument: field \"Player\" is a JSON number, want string.","id":""}}`,
			},
			{
				"POST", "/join", `5`,
				`400 {"error":{"code":"bad_argument","message":"Invalid argument: it is a JSON number, want object.","id":""}}`,
			},
			{
				"POST", "/join", `{} {}`,
				`400 {"error":{"code":"bad_argument","message":"Invalid argument: invalid character '{' after top-level value.","id":""}}`,
			},
			{
				"POST", "/join", `{"Player":`,
				`400 {"error":{"code":"bad_argument","message":"Invalid argument: unexpected end of JSON input.","id":""}}`,
			},
			{"GET", "/join", ``, `405 {"error":{"code":"method_not_allowed","message":"Use POST to call a method.","id":""}}`},
			{
				"POST", "/leave", ``,
				`404 {"error":{"code":"unknown_method","message":"Unknown method \"leave\". Available methods: [\"broken\" \"invite\" \"join\" \"wake\"].","id":""}}`,
			},
			{
				"POST", "/join/", ``,
				`404 {"error":{"code":"unknown_method","message":"Unknown method \"join/\". Available methods: [\"broken\" \"invite\" \"join\" \"wake\"].","id":""}}`,
			},
			{"POST", "/invite", `{"Player":"bob"}`, `200 {"Players":["bob"]}`},
			{"POST", "/invite", `{"Player":"eve"}`, `200 {"Players":["bob","eve"]}`},
			{
				"POST", "/invite", `{"Player":"kim"}`,
				`409 {"error":{"code":"quiz_full","message":"The quiz has 2 players.","id":""}}`,
			}, // the other quiz's error is passed on to the client
		} {
			want(t, c.method+" "+c.path+" "+c.body, call(c.method, c.path, c.body), c.want)
		}
	})
}

// Internal errors are logged and withheld from the caller.
func TestMethodErrorsAreNotLeaked(t *testing.T) {
	quizBubble(t, func(n *hosttest.Node, call func(method, path, body string) string) {
		response := call("POST", "/broken", "")
		if !strings.HasPrefix(response, `500 {"error":{"code":"method_failed"`) || strings.Contains(response, "password") {
			t.Errorf("a method's own error produced %s", response)
		}
		if log := n.Log.String(); !strings.Contains(log, "the password is x") {
			t.Errorf("the log does not have the error:\n%s", log)
		}
	})
}

// callerFunc is an actor.Caller.
type callerFunc func(r *http.Request) (*http.Response, error)

func (f callerFunc) Do(_ context.Context, r *http.Request) (*http.Response, error) { return f(r) }

func TestInvokeTellsRefusalsFromRuntimeErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		relay := actor.Method("relay", func(q *quiz, ctx context.Context, method string) (joinReply, error) {
			return actor.Invoke[joinReply](ctx, q.state.NewObject("Quiz"), method, nil)
		})
		n := hosttest.New(t, host.Config{Classes: map[string]actor.Class{"Quiz": actor.ClassOf(newQuiz, append(quizMethods(), relay)...)}})
		quiz := callerFunc(func(r *http.Request) (*http.Response, error) {
			response, body, err := n.StartRequest(n.Target("Quiz", "a"), r).Wait()
			if err == nil {
				response.Body = io.NopCloser(strings.NewReader(body))
			}
			return response, err
		})
		for _, c := range []struct {
			method  string
			in      any
			code    string
			outcome error
		}{
			{"join", 5, "bad_argument", actor.ErrRejected},
			{"join", strings.Repeat("x", 1<<20), "body_too_large", actor.ErrRejected},
			{"jion", nil, "unknown_method", actor.ErrRejected},
			{"broken", nil, "method_failed", actor.ErrOutcomeUnknown},
			{"relay", "jion", "method_failed", actor.ErrOutcomeUnknown}, // not the rejection of the inner call
		} {
			_, err := actor.Invoke[joinReply](t.Context(), quiz, c.method, c.in)
			failure, ok := errors.AsType[*actor.RuntimeError](err)
			if _, refusal := errors.AsType[*actor.Error](err); refusal || !ok || failure.Code != c.code || !errors.Is(err, c.outcome) {
				t.Errorf("Invoke(%s) = %#v, want a RuntimeError %s that matches %q", c.method, err, c.code, c.outcome)
			}
		}
		var err error
		for range 3 {
			_, err = actor.Invoke[joinReply](t.Context(), quiz, "join", nil)
		}
		if refusal, ok := errors.AsType[*actor.Error](err); !ok || refusal.Code != "quiz_full" || errors.Is(err, actor.ErrRejected) {
			t.Errorf("Invoke(join) of a full quiz = %#v, want the method's Error", err)
		}
	})
}

// socketRoom has a typed method, and takes every other request for a WebSocket upgrade.
type socketRoom struct{ state actor.State }

func (socketRoom) count(context.Context, struct{}) (int, error) { return 0, nil }

func (s socketRoom) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.RawQuery {
	case "checks":
		http.Error(w, "expected a WebSocket", http.StatusUpgradeRequired)
		return
	case "writes":
		_ = s.state.Storage().Put(r.Context(), "visited", nil)
	}
	if _, err := s.state.AcceptSocket(w, r, actor.SocketOptions{}); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

func TestMisspelledMethodOfAClassWithSockets(t *testing.T) {
	start := func(_ context.Context, state actor.State) (socketRoom, error) { return socketRoom{state}, nil }
	inBubble(t, actor.ClassOf(start, actor.Method("count", socketRoom.count)), func(b *testNode) {
		const unknown = `404 unknown_method {"error":{"code":"unknown_method","message":"Unknown method \"cuont\". Available methods: [\"count\"].","id":""}}`
		for _, c := range []struct{ method, path, want string }{
			{"POST", "/cuont", unknown},
			{"POST", "/cuont?checks", unknown},
			{"POST", "/cuont?writes", "400  actor: the request is not a WebSocket upgrade: POST /cuont"}, // it has had an effect
			{"GET", "/watch", "400  actor: the request is not a WebSocket upgrade: GET /watch"},
		} {
			response, body, err := b.StartCall(b.thing, c.method, c.path, "").Wait()
			if err != nil {
				t.Fatal(err)
			}
			got := fmt.Sprint(response.StatusCode, " ", response.Header.Get("Holdfast-Problem"), " ", strings.TrimSpace(body))
			want(t, c.method+" "+c.path, got, c.want)
		}
	})
}

func TestClassOfKeepsOptionalHandlers(t *testing.T) {
	quizBubble(t, func(n *hosttest.Node, call func(method, path, body string) string) {
		want(t, "wake", call("POST", "/wake", fmt.Sprint(int64(time.Minute))), "200 {}")
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		time.Sleep(2 * host.DefaultIdleTimeout) // until the object has left memory
		want(t, "players after the alarm", call("POST", "/join", `{"Player":"ada"}`), `200 {"Players":["the alarm","ada"]}`)
	})
}

// hybridObject has a typed method and is also an http.Handler.
type hybridObject struct{}

func (hybridObject) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	fmt.Fprint(w, r.Method, " ", r.URL.Path)
}

func (hybridObject) title(context.Context, struct{}) (string, error) { return "<b>", nil }

func TestClassOfFallsBackToServeHTTP(t *testing.T) {
	start := func(context.Context, actor.State) (hybridObject, error) { return hybridObject{}, nil }
	inBubble(t, actor.ClassOf(start, actor.Method("title", hybridObject.title)), func(b *testNode) {
		want(t, "the method", b.MustCall(b.thing, "POST", "/title", ""), `"<b>"`+"\n")
		want(t, "its path with GET", b.get("/title"), "GET /title")
		want(t, "another path", b.MustCall(b.thing, "POST", "/other", ""), "POST /other")
	})
}

func TestInvalidMethodsFailStartup(t *testing.T) {
	start := func(context.Context, actor.State) (hybridObject, error) { return hybridObject{}, nil }
	class := actor.ClassOf(start, actor.Method("title", hybridObject.title), actor.Method("title", hybridObject.title), actor.Method("a/b", hybridObject.title))
	_, err := host.New(host.Config{Classes: map[string]actor.Class{"Page": class}, Secret: make([]byte, record.IDSecretBytes)})
	if err == nil || !strings.Contains(err.Error(), `"title" is declared twice`) || !strings.Contains(err.Error(), `"a/b"`) {
		t.Errorf("New = %v, want both errors", err)
	}
}
