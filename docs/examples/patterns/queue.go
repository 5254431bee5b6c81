package patterns

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// Queue has jobs for workers anywhere. A worker takes a job, does it, and says that it is
// done. If it does not say so within a minute the next worker gets the job.
type Queue struct {
	storage actor.Storage
	last    int // number of the newest job
}

// Job is something to do.
type Job struct {
	Number int       `json:"number"`
	Work   string    `json:"work"`
	Free   time.Time `json:"free"` // when it may be taken
}

func key(number int) string { return fmt.Sprintf("job/%016d", number) }

// NewQueue reads how far the numbers are.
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

// Take returns the oldest job that nobody has, or one without a number.
func (q *Queue) Take(ctx context.Context, _ struct{}) (Job, error) {
	jobs, err := actor.List[Job](ctx, q.storage, actor.ListOptions{Prefix: "job/", Limit: 100}) // as many may be under way
	for _, entry := range jobs {
		if job := entry.Value; !job.Free.After(time.Now()) {
			job.Free = time.Now().Add(time.Minute)
			return job, actor.Put(ctx, q.storage, entry.Key, job)
		}
	}
	return Job{}, err
}

// Done removes a job. It reports whether it was there.
func (q *Queue) Done(ctx context.Context, number int) (bool, error) {
	return q.storage.Delete(ctx, key(number))
}
