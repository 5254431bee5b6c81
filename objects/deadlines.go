package objects

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// deadlineIndex multiplexes many deadlines onto the object's single alarm. Each deadline is stored
// as a key without a value:
//
//	due/<Unix milliseconds, 15 digits>/<name>
type deadlineIndex struct {
	storage actor.Storage
}

// maxDeadlinesPerRun limits the work of one alarm. If more deadlines are due, the alarm fires again
// immediately, and other events can run in between.
const maxDeadlinesPerRun = 100

type deadline struct {
	at   int64
	name string
}

func (d deadline) key() string { return fmt.Sprintf("due/%015d/%s", d.at, d.name) }

func (d deadlineIndex) add(ctx context.Context, entry deadline) error {
	return d.storage.Put(ctx, entry.key(), nil)
}

func (d deadlineIndex) remove(ctx context.Context, entry deadline) error {
	_, err := d.storage.Delete(ctx, entry.key())
	return err
}

// first returns the earliest deadlines, at most limit of them.
func (d deadlineIndex) first(ctx context.Context, limit int) ([]deadline, error) {
	entries, err := d.storage.List(ctx, actor.ListOptions{Prefix: "due/", Limit: limit})
	if err != nil {
		return nil, err
	}
	found := make([]deadline, len(entries))
	for i, e := range entries {
		at, err := strconv.ParseInt(e.Key[4:19], 10, 64)
		if err != nil {
			return nil, fmt.Errorf("objects: read deadline %q: %w", e.Key, err)
		}
		found[i] = deadline{at, e.Key[20:]}
	}
	return found, nil
}

// arm sets the alarm to the earliest deadline. Call it after adding or removing a deadline, and at
// the end of the alarm handler.
func (d deadlineIndex) arm(ctx context.Context) error {
	first, err := d.first(ctx, 1)
	if err != nil {
		return err
	}
	set, ok, err := d.storage.Alarm(ctx)
	switch {
	case err != nil:
		return err
	case len(first) > 0 && (!ok || set.UnixMilli() != first[0].at):
		return d.storage.SetAlarm(ctx, time.UnixMilli(first[0].at))
	case len(first) == 0 && ok:
		return d.storage.DeleteAlarm(ctx)
	}
	return nil
}

// now returns the time in Unix milliseconds.
func now() int64 { return time.Now().UnixMilli() }
