package local

import "testing"

func TestAnomaliesOfDatabases(t *testing.T) {
	equal, unequal := replicaChecksByObject{"x": {{SHA256: "a"}, {SHA256: "a"}}}, replicaChecksByObject{"x": {{SHA256: "a"}, {SHA256: "b"}}}
	for name, c := range map[string]struct {
		earlier, now replicaChecksByObject
		want         int
	}{
		"equal":         {equal, equal, 0},
		"still written": {equal, unequal, 0},
		"diverged":      {unequal, unequal, 1},
		"damaged":       {equal, replicaChecksByObject{"x": {{Problem: "malformed"}}}, 1},
	} {
		if got := c.now.anomalies(c.earlier); len(got) != c.want {
			t.Errorf("%s: anomalies = %v, want %d", name, got, c.want)
		}
	}
}
