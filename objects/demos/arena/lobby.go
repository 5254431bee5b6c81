package arena

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	maxListings = 50 // further rooms work, but are not listed
	listingTTL  = 3 * reportInterval
)

// Lobby lists the rooms that have players. The rooms report to the object named "main".
//
//	POST /match  "k3xq7a", the name of a room with a free seat
//	GET  /       a WebSocket that receives {"rooms":[{"room":…,"players":[…]}]} after each change
//
// Storage: "rooms" holds the listings.
type Lobby struct {
	state actor.State
	rooms []Listing
}

// Listing describes a room.
type Listing struct {
	Room    string    `json:"room"`
	Players []string  `json:"players,omitempty"`
	Expires time.Time `json:"expires,omitzero"` // set by the lobby
}

// NewLobby activates a lobby.
func NewLobby(ctx context.Context, state actor.State) (*Lobby, error) {
	rooms, _, err := actor.Get[[]Listing](ctx, state.Storage(), "rooms")
	return &Lobby{state, rooms}, err
}

// Match returns the first room that has a free seat, or else a new room. The lobby handles one
// event at a time, so two players who ask at the same moment get the same room. The seat is not
// reserved: a player who finds the room full asks again.
func (l *Lobby) Match(ctx context.Context, _ struct{}) (string, error) {
	for _, listing := range l.rooms {
		if len(listing.Players) < seats {
			return listing.Room, nil
		}
	}
	room := strings.ToLower(rand.Text()[:6])
	l.list(Listing{Room: room})
	return room, l.publish(ctx)
}

const report actor.MethodRef[Listing, struct{}] = "report"

// Report updates a room's listing, or removes it if the room has no players.
func (l *Lobby) Report(ctx context.Context, listing Listing) (struct{}, error) {
	i := l.find(listing.Room)
	if len(listing.Players) == 0 && i >= 0 {
		l.rooms = slices.Delete(l.rooms, i, i+1)
	} else if len(listing.Players) == 0 || !l.list(listing) {
		return struct{}{}, nil // most rooms of a busy game are not listed
	}
	return struct{}{}, l.publish(ctx)
}

func (l *Lobby) find(room string) int {
	return slices.IndexFunc(l.rooms, func(old Listing) bool { return old.Room == room })
}

// list reports whether the room is now listed. In a full list, a room with a free seat replaces one
// without, so that Match keeps bringing players together.
func (l *Lobby) list(listing Listing) bool {
	listing.Expires = time.Now().Add(listingTTL)
	i := l.find(listing.Room)
	if i < 0 && len(l.rooms) < maxListings {
		l.rooms = append(l.rooms, listing)
		return true
	}
	if i < 0 && len(listing.Players) < seats {
		i = slices.IndexFunc(l.rooms, func(old Listing) bool { return len(old.Players) >= seats })
	}
	if i >= 0 {
		l.rooms[i] = listing
	}
	return i >= 0
}

// Alarm implements actor.AlarmHandler. It removes the rooms that have stopped reporting.
func (l *Lobby) Alarm(ctx context.Context, _ actor.AlarmInfo) error {
	l.rooms = slices.DeleteFunc(l.rooms, func(old Listing) bool { return !time.Now().Before(old.Expires) })
	return l.publish(ctx)
}

// ServeHTTP accepts the WebSocket of a visitor.
func (l *Lobby) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/" { // such as a mistyped method
		http.NotFound(w, r)
	} else if _, err := l.state.AcceptSocket(w, r, actor.SocketOptions{}); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	} else if err := l.publish(r.Context()); err != nil {
		panic(err) // discards the handler's writes; the client connects again
	}
}

// publish stores the listings, sets the alarm for the first that expires, and sends them to the visitors.
func (l *Lobby) publish(ctx context.Context) error {
	if err := actor.Put(ctx, l.state.Storage(), "rooms", l.rooms); err != nil {
		return err
	}
	if len(l.rooms) > 0 {
		first := slices.MinFunc(l.rooms, func(a, b Listing) int { return a.Expires.Compare(b.Expires) })
		if err := l.state.Storage().SetAlarm(ctx, first.Expires); err != nil {
			return err
		}
	}
	return broadcast(ctx, l.state, map[string][]Listing{"rooms": append([]Listing{}, l.rooms...)})
}
