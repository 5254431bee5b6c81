package patterns

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// Queue is a job queue with at-least-once delivery. A worker claims a job and calls Done within a
// minute; otherwise the job becomes available again.
type Queue struct {
	storage actor.Storage
	last    int // number of the newest job
}

// Job is a unit of work.
type Job struct {
	Number      int       `json:"number"`
	Work        string    `json:"work"`
	AvailableAt time.Time `json:"availableAt"`
}

func key(number int) string { return fmt.Sprintf("job/%016d", number) }

func dueKey(job Job) string {
	return fmt.Sprintf("due/%015d/%016d", job.AvailableAt.UnixMilli(), job.Number)
}

// NewQueue loads the last job number.
func NewQueue(ctx context.Context, state actor.State) (*Queue, error) {
	last, _, err := actor.Get[int](ctx, state.Storage(), "last")
	return &Queue{state.Storage(), last}, err
}

// Push adds a job.
func (q *Queue) Push(ctx context.Context, work string) (int, error) {
	number := q.last + 1
	if err := q.put(ctx, Job{Number: number, Work: work, AvailableAt: time.Now()}); err != nil {
		return 0, err
	}
	if err := actor.Put(ctx, q.storage, "last", number); err != nil {
		return 0, err
	}
	q.last = number
	return number, nil
}

// Claim reserves the job that has been available longest, for a minute. If there is none, Number is 0.
func (q *Queue) Claim(ctx context.Context, _ struct{}) (Job, error) {
	first, err := actor.List[Job](ctx, q.storage, actor.ListOptions{Prefix: "due/", Limit: 1}) // sorted by AvailableAt
	if err != nil || len(first) == 0 || first[0].Value.AvailableAt.After(time.Now()) {
		return Job{}, err
	}
	job := first[0].Value
	job.AvailableAt = time.Now().Add(time.Minute)
	_, err = q.storage.Delete(ctx, first[0].Key)
	return job, errors.Join(err, q.put(ctx, job))
}

// Done removes a job and reports whether it existed.
func (q *Queue) Done(ctx context.Context, number int) (bool, error) {
	job, ok, err := actor.Get[Job](ctx, q.storage, key(number))
	if ok {
		_, err = q.storage.DeleteMany(ctx, []string{key(number), dueKey(job)})
	}
	return ok, err
}

// put stores a job under two keys: one for lookup, and one that sorts by the time at which it is available.
func (q *Queue) put(ctx context.Context, job Job) error {
	if err := actor.Put(ctx, q.storage, key(job.Number), job); err != nil {
		return err
	}
	return actor.Put(ctx, q.storage, dueKey(job), job)
}
