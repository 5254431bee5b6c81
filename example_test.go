package holdfast_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
)

// Quiz is an object that keeps the score of each player.
type Quiz struct{ storage actor.Storage }

func NewQuiz(_ context.Context, state actor.State) (*Quiz, error) {
	return &Quiz{state.Storage()}, nil
}

type Answer struct {
	Player string
	Points int
}

// Score adds points and returns the total. The response is sent once the write is durable.
func (q *Quiz) Score(ctx context.Context, in Answer) (int, error) {
	total, _, err := actor.Get[int](ctx, q.storage, in.Player)
	if err != nil {
		return 0, err
	}
	total += in.Points
	return total, actor.Put(ctx, q.storage, in.Player, total)
}

// This example starts a standalone node and calls an object from the same program.
func Example() {
	dir, err := os.MkdirTemp("", "quiz-")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)
	ctx := context.Background()
	node, err := holdfast.Start(ctx, holdfast.Config{
		Dir:     dir,
		Classes: map[string]actor.Class{"Quiz": actor.ClassOf(NewQuiz, actor.Method("score", (*Quiz).Score))},
		Log:     slog.New(slog.DiscardHandler),
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer node.Close()

	for _, points := range []int{3, 4} {
		total, err := actor.Invoke[int](ctx, node.Object("Quiz", "friday"), "score", Answer{"ada", points})
		fmt.Println(total, err)
	}
	// Output:
	// 3 <nil>
	// 7 <nil>
}

// This example mounts the node in an existing HTTP server.
func ExampleNode_Handler() {
	dir, err := os.MkdirTemp("", "quiz-")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)
	node, err := holdfast.Start(context.Background(), holdfast.Config{
		Dir:     dir,
		Classes: map[string]actor.Class{"Quiz": actor.ClassOf(NewQuiz, actor.Method("score", (*Quiz).Score))},
		Log:     slog.New(slog.DiscardHandler),
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /about", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "a quiz") })
	mux.Handle("/live/", http.StripPrefix("/live", node.Handler()))
	server := httptest.NewServer(mux)
	defer server.Close()
	defer node.Close() // closes the node first, because the server does not track WebSockets

	resp, err := http.Post(server.URL+"/live/objects/Quiz/friday/score", "application/json", strings.NewReader(`{"Player":"ada","Points":3}`))
	if err != nil {
		fmt.Println(err)
		return
	}
	defer resp.Body.Close()
	total, err := io.ReadAll(resp.Body)
	fmt.Println(resp.StatusCode, strings.TrimSpace(string(total)), err)
	// Output: 200 3 <nil>
}
