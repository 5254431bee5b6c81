package actor_test

import (
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
)

// card has a MarshalText method that encoding/json calls only for an addressable value.
type card struct{ rank string }

func (c *card) MarshalText() ([]byte, error) { return []byte("<" + c.rank + ">"), nil }

const (
	played actor.ChannelRef[card]    = "played"
	odds   actor.ChannelRef[float64] = "odds"
)

type table struct{ state actor.State }

func (t *table) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	socket, err := t.state.AcceptSocket(w, r, actor.SocketOptions{})
	if err != nil {
		panic(err)
	}
	ctx, opt := r.Context(), actor.SubscribeOptions{}
	if err := errors.Join(played.Subscribe(ctx, socket, nil, opt), odds.For("ada").Subscribe(ctx, socket, nil, opt)); err != nil {
		panic(err)
	}
}

func (t *table) play(ctx context.Context, rank string) (card, error) {
	if odds.PublishState(ctx, t.state, math.NaN(), actor.StateOptions{}) == nil {
		return card{}, errors.New("published a value that JSON cannot represent")
	}
	_, err := played.Publish(ctx, t.state, card{rank}, actor.PublishOptions{History: 1})
	return card{rank}, errors.Join(err, odds.For("ada").PublishState(ctx, t.state, 0.5, actor.StateOptions{}))
}

func TestChannelRef(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		class := actor.ClassOf(func(_ context.Context, state actor.State) (*table, error) { return &table{state}, nil },
			actor.Method("play", (*table).play))
		object := actortest.NewNode(t, map[string]actor.Class{"Table": class}).Object("Table", "t")
		if _, reply, err := object.Call(http.MethodPost, "/play", `"ace"`); strings.TrimSpace(reply) != `"<ace>"` {
			t.Errorf("play = %s, %v, want \"<ace>\"", reply, err)
		}
		socket := object.Dial("/")
		synctest.Wait()
		if got := socket.Publications("played"); !slices.Equal(got, []string{`"<ace>"`}) {
			t.Errorf("Publications(played) = %q, want the card", got)
		}
		if got := string(socket.State("odds/ada")); got != "0.5" {
			t.Errorf("State(odds/ada) = %q, want 0.5", got)
		}
	})
}

func TestValidateChecksChannels(t *testing.T) {
	class := classOf[*table]()
	class.Channels = []actor.AnyChannel{played, odds, nil, actor.ChannelRef[int]("odds")}
	if err := class.Validate("Table"); err == nil || !strings.Contains(err.Error(), `"odds" twice`) || !strings.Contains(err.Error(), "nil") {
		t.Errorf("Validate() = %v, want errors about the duplicate and the nil element", err)
	}
}
