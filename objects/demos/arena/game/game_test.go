package game

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
)

// The tests run in virtual time, so that a match of a minute takes a fraction of a second.
const matchTime = (warmUpSeconds+playSeconds)*time.Second + time.Second

// user is a player's object and socket.
type user struct {
	*actortest.Object

	t      *testing.T
	socket *actortest.Socket
}

func connect(t *testing.T, node *actortest.Node, name string) *user {
	t.Helper()
	u := &user{Object: node.Object("ArenaPlayer", name), t: t}
	u.socket = u.Dial("/")
	u.call("rename", fmt.Sprintf("%q", name), http.StatusOK)
	return u
}

func play(t *testing.T, node *actortest.Node, names ...string) (users []*user) {
	t.Helper()
	for _, name := range names {
		u := connect(t, node, name)
		u.call("play", "", http.StatusOK)
		users = append(users, u)
	}
	time.Sleep(100 * time.Millisecond)
	return users
}

func (u *user) call(method, argument string, want int) string {
	u.t.Helper()
	status, body, err := u.Call(http.MethodPost, "/"+method, argument)
	if status != want {
		u.t.Fatalf("%s(%s) = %d %s, %v, want %d", method, argument, status, body, err, want)
	}
	synctest.Wait()
	return body
}

func (u *user) profile() Profile {
	return decode[Profile](u.t, []byte(u.call("profile", "", http.StatusOK)))
}
func (u *user) world() World { return decode[World](u.t, u.socket.State("world")) }

func (u *user) steer(direction Vector) {
	u.t.Helper()
	if err := u.socket.Send(fmt.Sprintf(`{"x":%g,"y":%g}`, direction.X, direction.Y)); err != nil {
		u.t.Fatal(err)
	}
}

// chase steers towards a gem that no bot wants, for the given time.
func (u *user) chase(d time.Duration) {
	for seat, end := u.profile().Place.Seat, time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		w := u.world()
		u.steer(w.Gems[seats].plus(w.Pawns[seat].Position, -1))
	}
}

func decode[T any](t *testing.T, data []byte) (value T) {
	t.Helper()
	if err := json.Unmarshal(data, &value); err != nil {
		t.Fatalf("decode %q: %v", data, err)
	}
	return value
}

func TestWinnerTakesThePot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := actortest.NewNode(t, Classes())
		users := play(t, node, "ada", "bob")
		ada, bob := users[0], users[1]
		bob.call("play", "", http.StatusOK) // a second click costs nothing
		room := node.Object("ArenaRoom", bob.profile().Place.Room)
		bob.chase(40 * time.Second)
		time.Sleep(matchTime)

		if a, b := ada.profile(), bob.profile(); a.Coins != 90 || b.Coins != 110 || b.Playing || a.Last.Winner.Name != "bob" {
			t.Errorf("after the match, the players are %+v and %+v", a, b)
		}
		want := []Record{{"bob", bob.profile().Last.Score}}
		if got := decode[[]Record](t, ada.socket.State("leaders")); !slices.Equal(got, want) {
			t.Errorf("the leaders are %v, want %v", got, want)
		}
		if stored := room.Stored(); len(stored) > 0 || ada.socket.Subscribed("world") {
			t.Errorf("the room still has subscribers, or stores %v", stored)
		}
	})
}

func TestSeatsAreReserved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := actortest.NewNode(t, Classes())
		users := play(t, node, "a", "b", "c", "d", "e")
		time.Sleep(warmUpSeconds * time.Second)
		users = append(users, play(t, node, "late")...)
		var rooms []string
		var got []string
		for _, u := range users {
			place := u.profile().Place
			if !slices.Contains(rooms, place.Room) {
				rooms = append(rooms, place.Room)
			}
			got = append(got, fmt.Sprint(len(rooms), ".", place.Seat))
		}
		if want := []string{"1.0", "1.1", "1.2", "1.3", "2.0", "3.0"}; !slices.Equal(got, want) {
			t.Errorf("the rooms and seats are %v, want %v", got, want)
		}
	})
}

func TestMatchContinuesOnAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := actortest.NewNode(t, Classes())
		ada := play(t, node, "ada")[0]
		room := node.Object("ArenaRoom", ada.profile().Place.Room)
		for _, fault := range []func(){room.Failover, room.Move} {
			ada.chase(20 * time.Second)
			before := ada.world()
			fault()
			time.Sleep(2 * time.Second) // without any input
			if after := ada.world(); after.Tick <= before.Tick || after.Pawns[0].Score < max(1, before.Pawns[0].Score) {
				t.Errorf("the match went from %+v to %+v", before, after)
			}
		}
	})
}

// Each object in turn loses a commit, and nobody stays until the end.
func TestPrizeIsPaidExactlyOnce(t *testing.T) {
	for _, class := range []string{"ArenaRoom", "ArenaPlayer"} {
		synctest.Test(t, func(t *testing.T) {
			node := actortest.NewNode(t, Classes())
			users := play(t, node, "ada", "bob")
			name := map[string]string{"ArenaRoom": users[0].profile().Place.Room, "ArenaPlayer": "ada"}[class]
			time.Sleep(20 * time.Second)
			users[0].Crash()
			time.Sleep(matchTime - 22*time.Second)
			node.Object(class, name).LoseNextBatch()
			time.Sleep(2 * time.Second)
			users[0].Failover()
			time.Sleep(time.Minute)
			if a, b := users[0].profile(), users[1].profile(); a.Coins+b.Coins != 2*StartingCoins || a.Playing || b.Playing {
				t.Errorf("after a lost commit of %s, the players are %+v and %+v", class, a, b)
			}
		})
	}
}

// overloaded is the state of an object whose node is at its memory limit for as long as *full is set.
type overloaded struct {
	actor.State

	full *atomic.Bool
}

func (o overloaded) Channel(name string) actor.Channel {
	if o.full.Load() {
		return refusing{o.State.Channel(name)}
	}
	return o.State.Channel(name)
}

type refusing struct{ actor.Channel }

func (refusing) PublishState(context.Context, actor.Message, actor.StateOptions) error {
	return actor.ErrOverloaded
}

// A durable call that fails after it has written is not retried, and an operator who retries it pays twice.
func TestOverloadOnlyDelaysTheResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		classes, full := Classes(), new(atomic.Bool)
		for _, name := range []string{"ArenaPlayer", "ArenaHall"} {
			class, start := classes[name], classes[name].New
			class.New = func(ctx context.Context, state actor.State) (http.Handler, error) {
				return start(ctx, overloaded{state, full})
			}
			classes[name] = class
		}
		ada := play(t, actortest.NewNode(t, classes), "ada")[0]
		full.Store(true)
		time.Sleep(matchTime + 5*time.Second)
		full.Store(false)
		time.Sleep(time.Minute)
		if shown := decode[Profile](t, ada.socket.State("profile")); shown.Playing || shown.Coins != StartingCoins || shown != ada.profile() {
			t.Errorf("the player sees %+v, and is %+v", shown, ada.profile())
		}
		if top := decode[[]Record](t, ada.socket.State("leaders")); len(top) != 1 {
			t.Errorf("the leaders are %v, want one", top)
		}
	})
}

func TestSilentPlayerIsReconnecting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := actortest.NewNode(t, Classes())
		users := play(t, node, "ada", "bob")
		users[0].chase(4 * time.Second)
		if pawns := users[0].world().Pawns; pawns[0].Away || !pawns[1].Away || pawns[2].Away {
			t.Errorf("the pawns are %+v, want only bob away", pawns)
		}
		bob := connect(t, node, "bob") // as after a reload of the page
		bob.chase(time.Second)
		if users[0].world().Pawns[1].Away {
			t.Error("bob is still away")
		}
		if info, _ := users[1].socket.Closed(); info.Code != 4000 {
			t.Errorf("bob's first socket is closed with %d, want 4000", info.Code)
		}
	})
}

func TestSpectator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := actortest.NewNode(t, Classes())
		spectator := node.Object("ArenaRoom", play(t, node, "ada")[0].profile().Place.Room).Dial("/")
		time.Sleep(time.Second)
		if w := decode[World](t, spectator.State("world")); w.Pawns[0].Name != "ada" {
			t.Errorf("a spectator sees %+v", w)
		}
	})
}

func TestChat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := actortest.NewNode(t, Classes())
		ada := connect(t, node, "ada")
		ada.call("say", `"hello"`, http.StatusOK)
		ada.call("say", `"too soon"`, http.StatusBadRequest)
		want := []string{`{"name":"ada","text":"hello"}`}
		if got := connect(t, node, "bob").socket.Publications("chat"); !slices.Equal(got, want) {
			t.Errorf("a new player sees %v, want %v", got, want)
		}
	})
}

func TestClientsCannotCheat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ada := play(t, actortest.NewNode(t, Classes()), "ada")[0]
		if status, _, err := ada.Call(http.MethodPost, "/settle", `{"prize":1000}`); status == http.StatusOK && err == nil {
			t.Error("a client can pay itself")
		}
		for _, direction := range []Vector{{1e9, 0}, {-1.7e308, 1.7e308}} {
			from := ada.world().Pawns[0].Position
			ada.steer(direction)
			time.Sleep(time.Second / 2)
			if moved := ada.world().Pawns[0].Position.distance(from); moved > 12*ticksPerSecond/2 {
				t.Errorf("steering by %v moves a pawn by %g in half a second", direction, moved)
			}
		}
	})
}
