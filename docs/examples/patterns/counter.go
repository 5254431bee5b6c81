// Package patterns implements the design patterns of docs/guides/classes.md.
package patterns

import (
	"context"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// Partition counts some of a song's likes. The song "hello" has the partitions "hello.0" to
// "hello.15", and each client picks one at random.
type Partition struct {
	state actor.State
	count int
}

// NewPartition reads the count.
func NewPartition(ctx context.Context, state actor.State) (*Partition, error) {
	count, _, err := actor.Get[int](ctx, state.Storage(), "count")
	return &Partition{state, count}, err
}

// Like counts one like.
func (p *Partition) Like(ctx context.Context, _ struct{}) (int, error) {
	storage := p.state.Storage()
	if _, scheduled, err := storage.Alarm(ctx); err != nil {
		return 0, err
	} else if !scheduled {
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

// Alarm reports the count to the song.
func (p *Partition) Alarm(ctx context.Context, _ actor.AlarmInfo) error {
	name, partition, _ := strings.Cut(p.state.Name(), ".")
	return report.Send(ctx, p.state.Object("Song", name), Count{partition, p.count})
}

// Song sums the counts of its partitions, with a delay of about a second.
type Song struct{ storage actor.Storage }

// Count is a partition's total.
type Count struct {
	Partition string `json:"partition"`
	Likes     int    `json:"likes"`
}

// NewSong activates a song.
func NewSong(_ context.Context, state actor.State) (*Song, error) {
	return &Song{state.Storage()}, nil
}

const report actor.MethodRef[Count, int] = "report"

// Report stores a partition's total.
func (s *Song) Report(ctx context.Context, c Count) (int, error) {
	return c.Likes, actor.Put(ctx, s.storage, "partition/"+c.Partition, c.Likes)
}

// Likes returns the sum of all partitions.
func (s *Song) Likes(ctx context.Context, _ struct{}) (sum int, err error) {
	partitions, err := actor.List[int](ctx, s.storage, actor.ListOptions{Prefix: "partition/"})
	for _, partition := range partitions {
		sum += partition.Value
	}
	return sum, err
}
