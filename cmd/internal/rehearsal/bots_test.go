package rehearsal

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/objects/demos/arena/game"
	"github.com/holdfast-dev/holdfast/transport/client"
)

const (
	// visitLimit is far more than the longest visit, of three matches.
	visitLimit = 6 * time.Minute
	// ticksPerInput makes a bot steer four times per second.
	ticksPerInput = 5
)

// A crowd is all players of a rehearsal. It remembers what they did, and reports every failure to the test.
type crowd struct {
	t         *testing.T
	endpoints []string
	transport func() *http.Transport // of a new device

	mu       sync.Mutex
	accounts []string       // the device secrets of all players
	offline  []string       // those that may return
	lines    map[string]int // how often the observer has seen each line; an acknowledged line has an entry
	counts   counts
	pauses   []time.Duration // the longest time without a tick, for each match that a bot played to its end
}

type counts struct{ Visits, Matches, Abandoned, Inputs, States, Reconnects int }

func (c *crowd) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

// A device is one player's client.
type device struct {
	*crowd

	player client.Object
	close  func()
}

func (c *crowd) signIn(ctx context.Context, secret string) (*device, error) {
	first := mathrand.IntN(len(c.endpoints)) // like a load balancer
	library, err := client.New(client.Config{Endpoints: slices.Concat(c.endpoints[first:], c.endpoints[:first]), Transport: c.transport()})
	if err != nil {
		return nil, err
	}
	subject, err := library.SignInAsGuest(ctx, secret)
	if err != nil {
		library.CloseIdleConnections()
		return nil, fmt.Errorf("sign in: %w", err)
	}
	return &device{crowd: c, player: library.Object("ArenaPlayer", subject), close: library.CloseIdleConnections}, nil
}

// visit is one session of a new or, in half of all cases, a returning player. When running ends, the
// player leaves after the current match.
func (c *crowd) visit(running context.Context, matches int) {
	secret := rand.Text()
	c.update(func() {
		if c.counts.Visits++; len(c.offline) > 0 && mathrand.IntN(2) == 0 {
			i := mathrand.IntN(len(c.offline))
			secret = c.offline[i]
			c.offline = slices.Delete(c.offline, i, i+1)
		} else {
			c.accounts = append(c.accounts, secret)
		}
	})
	ctx, cancel := context.WithTimeout(c.t.Context(), visitLimit)
	defer cancel()
	d, err := c.signIn(ctx, secret)
	if err == nil {
		defer d.close()
		err = d.session(ctx, running, matches)
	}
	if err != nil {
		c.t.Errorf("%s: a visit failed: %v", time.Now().Format(time.TimeOnly), err)
	}
	c.update(func() { c.offline = append(c.offline, secret) })
}

func (d *device) call(ctx context.Context, method string, in any) error {
	if _, err := actor.Invoke[json.RawMessage](ctx, d.player, method, in); err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	return nil
}

func (d *device) connect() *client.Socket {
	open := false
	return d.player.Connect(client.SocketOptions{Path: "/", OnStatus: func(s client.Status) {
		if open && s.State == client.Reconnecting {
			d.update(func() { d.counts.Reconnects++ })
		}
		open = s.State == client.Open
	}})
}

func (d *device) session(ctx, running context.Context, matches int) error {
	if err := d.call(ctx, "rename", "bot "+rand.Text()[:6]); err != nil {
		return err
	}
	socket := d.connect()
	var err error
	for i := 0; i < matches && err == nil && running.Err() == nil; i++ {
		err = d.play(ctx, socket, i == matches-1 && mathrand.IntN(4) == 0)
	}
	return errors.Join(err, socket.Close(ctx))
}

// play plays a match until its result arrives or, if abandon is set, until its last 20 seconds.
func (d *device) play(ctx context.Context, socket *client.Socket, abandon bool) (err error) {
	var chatting sync.WaitGroup
	var chatErr error
	defer func() {
		chatting.Wait()
		err = errors.Join(err, chatErr)
	}()
	var me game.Profile
	var seated bool
	var pause time.Duration
	var tickAt time.Time
	var scores []int
	var room string
	lineAt := 1 + mathrand.IntN(30)
	if err := d.call(ctx, "play", nil); err != nil {
		return err
	}
	for states := 0; ; {
		event, err := socket.ReceiveEvent(ctx)
		switch {
		case err != nil:
			return fmt.Errorf("receive, with the profile %+v: %w", me, err)
		case event.Kind == client.EventGap:
			return fmt.Errorf("lines of %s were missed", event.Channel)
		case event.Kind == client.EventState && event.Channel == "profile":
			me = game.Profile{}
			if err := json.Unmarshal(event.Message.Data, &me); err != nil {
				return err
			}
			if seated && !me.Playing {
				d.update(func() { d.counts.Matches++; d.counts.States += states; d.pauses = append(d.pauses, pause) })
				return nil
			}
			if seated = seated || me.Playing; !me.Playing { // a returning player's earlier match may have just ended
				if err := d.call(ctx, "play", nil); err != nil {
					return err
				}
			}
		case event.Kind == client.EventState && event.Channel == "world" && me.Place.Room != "":
			if !tickAt.IsZero() {
				pause = max(pause, time.Since(tickAt))
			}
			if tickAt, states = time.Now(), states+1; states%ticksPerInput != 0 {
				continue
			}
			var w game.World
			if err := json.Unmarshal(event.Message.Data, &w); err != nil {
				return err
			}
			if room != me.Place.Room {
				room, scores = me.Place.Room, make([]int, len(w.Pawns))
			}
			for i, pawn := range w.Pawns {
				if pawn.Name != "" && pawn.Score < scores[i] {
					return fmt.Errorf("a score in %s fell from %d to %d", room, scores[i], pawn.Score)
				} else if pawn.Name != "" {
					scores[i] = pawn.Score
				}
			}
			if abandon && w.Seconds < 20 {
				d.update(func() { d.counts.Abandoned++; d.counts.States += states })
				return nil
			}
			if w.Seconds <= 20+lineAt && lineAt > 0 && w.WarmUp == 0 {
				lineAt = 0
				chatting.Go(func() { chatErr = d.say(ctx) })
			}
			d.steer(socket, w.Pawns[me.Place.Seat].Position, w.Gems[me.Place.Seat])
		}
	}
}

func (d *device) steer(socket *client.Socket, from, to game.Vector) {
	if socket.SendVolatile(actor.Message{Kind: actor.Text, Data: fmt.Appendf(nil, `{"x":%g,"y":%g}`, to.X-from.X, to.Y-from.Y)}) {
		d.update(func() { d.counts.Inputs++ })
	}
}

func (d *device) say(ctx context.Context) error {
	line := "a line of average length, " + rand.Text()
	err := d.call(ctx, "say", line)
	if refusal, ok := errors.AsType[*actor.Error](err); ok && refusal.Code == "bad_line" {
		return nil // the player has returned within a second of the last line
	}
	if err == nil {
		d.update(func() { d.lines[line] += 0 })
	}
	return err
}

// observe reads the chat on one session until the returned function is called.
func (c *crowd) observe() (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	d, err := c.signIn(ctx, rand.Text())
	if err != nil {
		c.t.Fatal(err)
	}
	socket := d.connect()
	var reading sync.WaitGroup
	reading.Go(func() {
		for {
			event, err := socket.ReceiveEvent(ctx)
			var line game.Line
			switch {
			case ctx.Err() != nil:
				return
			case err != nil || event.Kind == client.EventGap:
				c.t.Errorf("%s: the observer got %+v, %v", time.Now().Format(time.TimeOnly), event, err)
				return
			case event.Kind == client.EventPublication && json.Unmarshal(event.Message.Data, &line) == nil:
				c.update(func() { c.lines[line.Text]++ })
			}
		}
	})
	return sync.OnceFunc(func() {
		cancel()
		reading.Wait()
		closing, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_ = socket.Close(closing) // it has sent nothing
		d.close()
	})
}

// check waits for the last matches, and then counts the coins and the lines. No bot may be running.
func (c *crowd) check() {
	ctx, cancel := context.WithTimeout(c.t.Context(), visitLimit)
	defer cancel()
	coins := 0
	for _, secret := range c.accounts {
		d, err := c.signIn(ctx, secret)
		if err != nil {
			c.t.Fatal(err)
		}
		me, err := actor.Invoke[game.Profile](ctx, d.player, "profile", nil)
		for err == nil && me.Playing && retry.Sleep(ctx, time.Second) {
			me, err = actor.Invoke[game.Profile](ctx, d.player, "profile", nil)
		}
		if d.close(); err != nil || me.Playing {
			c.t.Fatalf("a final profile is %+v, %v", me, err)
		}
		coins += me.Coins
	}
	if want := len(c.accounts) * game.StartingCoins; coins != want {
		c.t.Errorf("%d players have %d coins, want %d", len(c.accounts), coins, want)
	}
	c.update(func() {
		for line, seen := range c.lines {
			if seen != 1 {
				c.t.Errorf("the observer has seen %q %d times", line, seen)
			}
		}
		if len(c.lines) == 0 || len(c.pauses) == 0 {
			c.t.Fatal("nobody has played a whole match and said a line")
		}
		slices.Sort(c.pauses)
		quantile := func(q float64) time.Duration {
			return c.pauses[int(q*float64(len(c.pauses)-1))].Round(time.Millisecond)
		}
		c.t.Logf("%d players with %d coins, %d lines, %+v", len(c.accounts), coins, len(c.lines), c.counts)
		c.t.Logf("longest pause in a match: p50 %v, p90 %v, p99 %v, max %v", quantile(0.5), quantile(0.9), quantile(0.99), quantile(1))
	})
}
