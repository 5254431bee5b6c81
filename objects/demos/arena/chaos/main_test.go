package main

import (
	"fmt"
	"testing"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
)

func TestCheck(t *testing.T) {
	for profile, want := range map[string]int{`{"coins":100}`: 0, `{"coins":110}`: 1, `{"coins":90,"playing":true}`: 2} {
		var history []workload.Op
		for i := range players {
			history = append(history, workload.Op{Object: fmt.Sprint(i), Final: true, Outcome: workload.Done, Response: `{"coins":100}`})
		}
		history[0].Response = profile
		if got := (coins{}).Check(history); len(got) != want {
			t.Errorf("with one profile %s, Check finds %v, want %d anomalies", profile, got, want)
		}
	}
}
