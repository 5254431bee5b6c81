package clustertest_test

import (
	"context"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustertest"
)

// Score is an object that keeps one number.
type Score struct{ storage actor.Storage }

func newScore(_ context.Context, state actor.State) (*Score, error) {
	return &Score{state.Storage()}, nil
}

// Add adds points and returns the sum.
func (s *Score) Add(ctx context.Context, points int) (int, error) {
	sum, _, err := actor.Get[int](ctx, s.storage, "sum")
	if err != nil {
		return 0, err
	}
	return sum + points, actor.Put(ctx, s.storage, "sum", sum+points)
}

// Acknowledged writes survive the death of the object's node.
func TestScoreSurvivesFailover(t *testing.T) {
	classes := map[string]actor.Class{"Score": actor.ClassOf(newScore, actor.Method("add", (*Score).Add))}
	clustertest.Run(t, 3, classes, func(t *testing.T, c *clustertest.Cluster) {
		add := func() int {
			sum, err := actor.Invoke[int](t.Context(), c.Any().Object("Score", "ada"), "add", 10)
			if err != nil {
				t.Fatal(err)
			}
			return sum
		}
		add()
		c.Owner("Score", "ada").Kill()
		if sum := add(); sum != 20 {
			t.Errorf("sum = %d, want 20", sum)
		}
	})
}
