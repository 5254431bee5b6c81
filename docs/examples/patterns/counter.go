// Package patterns has the patterns of docs/guides/classes.md: what one object is too slow for,
// and what people build most often.
package patterns

import (
	"context"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// Part counts a part of the likes of a song. The parts of "hello" are "hello.0" to
// "hello.15", and each client picks one at random.
type Part struct {
	state actor.State
	count int
}

// NewPart reads the count.
func NewPart(ctx context.Context, state actor.State) (*Part, error) {
	count, _, err := actor.Get[int](ctx, state.Storage(), "count")
	return &Part{state, count}, err
}

// Like counts one like.
func (p *Part) Like(ctx context.Context, _ struct{}) (int, error) {
	storage := p.state.Storage()
	if _, soon, err := storage.Alarm(ctx); err != nil {
		return 0, err
	} else if !soon {
		if err := storage.SetAlarm(ctx, time.Now().Add(time.Second)); err != nil {
			return 0, err
		}
	}
	if err := actor.Put(ctx, storage, "count", p.count+1); err != nil {
		return 0, err
	}
	p.count++
	return p.count, nil
}

// Alarm tells the song, once a second at most. It tells the whole count and not what is
// new, so it does no harm if that arrives twice.
func (p *Part) Alarm(ctx context.Context, _ actor.AlarmInfo) error {
	name, part, _ := strings.Cut(p.state.Name(), ".")
	songs, err := p.state.Namespace("Song")
	if err != nil {
		return err
	}
	song, err := songs.Named(name)
	if err != nil {
		return err
	}
	if _, err := actor.Invoke[int](ctx, song, "tell", Count{part, p.count}); err != nil {
		return p.state.Storage().SetAlarm(ctx, time.Now().Add(time.Second)) // again
	}
	return nil
}

// Song knows the likes of all its parts, a second late.
type Song struct{ storage actor.Storage }

// Count is what a part has counted.
type Count struct {
	Part  string `json:"part"`
	Likes int    `json:"likes"`
}

// NewSong needs nothing in memory.
func NewSong(_ context.Context, state actor.State) (*Song, error) {
	return &Song{state.Storage()}, nil
}

// Tell is for the parts. What is old news changes nothing.
func (s *Song) Tell(ctx context.Context, c Count) (int, error) {
	known, _, err := actor.Get[int](ctx, s.storage, "part/"+c.Part)
	if err != nil || c.Likes <= known {
		return known, err
	}
	return c.Likes, actor.Put(ctx, s.storage, "part/"+c.Part, c.Likes)
}

// Likes adds the parts up.
func (s *Song) Likes(ctx context.Context, _ struct{}) (sum int, err error) {
	parts, err := actor.List[int](ctx, s.storage, actor.ListOptions{Prefix: "part/"})
	for _, part := range parts {
		sum += part.Value
	}
	return sum, err
}
