package patterns

import (
	"context"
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

// NewQueue loads the last job number.
func NewQueue(ctx context.Context, state actor.State) (*Queue, error) {
	last, _, err := actor.Get[int](ctx, state.Storage(), "last")
	return &Queue{state.Storage(), last}, err
}

// Push adds a job.
func (q *Queue) Push(ctx context.Context, work string) (int, error) {
	number := q.last + 1
	if err := actor.Put(ctx, q.storage, key(number), Job{Number: number, Work: work}); err != nil {
		return 0, err
	}
	if err := actor.Put(ctx, q.storage, "last", number); err != nil {
		return 0, err
	}
	q.last = number
	return number, nil
}

// Claim reserves the oldest available job for a minute. If there is none, Number is 0.
func (q *Queue) Claim(ctx context.Context, _ struct{}) (Job, error) {
	jobs, err := actor.List[Job](ctx, q.storage, actor.ListOptions{Prefix: "job/", Limit: 100}) // at most 100 in progress
	for _, entry := range jobs {
		if job := entry.Value; !job.AvailableAt.After(time.Now()) {
			job.AvailableAt = time.Now().Add(time.Minute)
			return job, actor.Put(ctx, q.storage, entry.Key, job)
		}
	}
	return Job{}, err
}

// Done removes a job and reports whether it existed.
func (q *Queue) Done(ctx context.Context, number int) (bool, error) {
	return q.storage.Delete(ctx, key(number))
}
