package batchlist

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestHistoryCheck(t *testing.T) {
	rejected, unknown := errors.New("rejected"), errors.New("unknown")
	type result struct {
		batch string
		err   error
	}
	for _, tt := range []struct {
		name      string
		responses []result
		state     string
		want      string // part of the error; empty: no error
	}{
		{"all is well", []result{{"a", nil}, {"b", nil}}, "abc", ""},
		{"unknown may be missing", []result{{"a", nil}, {"b", unknown}}, "a", ""},
		{"unknown may be there", []result{{"a", nil}, {"b", unknown}}, "ab", ""},
		{"rejected is missing", []result{{"c", fmt.Errorf("%w: not owner", rejected)}}, "ab", ""},
		{"later ownership continues", []result{{"a", nil}, {"c", unknown}, {"x", nil}}, "abx", ""},
		{"acknowledged is missing", []result{{"a", nil}, {"b", nil}}, "a", "acknowledged and is missing"},
		{"rejected took effect", []result{{"a", nil}, {"b", fmt.Errorf("%w: not owner", rejected)}}, "ab", "was rejected"},
		{"twice", []result{{"a", nil}}, "aa", "took effect twice"},
		{"order", []result{{"a", nil}, {"b", nil}}, "ba", "after a later proposal"},
		{"gap", []result{{"a", nil}, {"b", unknown}}, "ac", "of the same ownership"},
		{"invented", []result{{"a", nil}}, "az", "never proposed"},
		{"resolved twice", []result{{"a", nil}, {"a", nil}}, "a", "resolved twice"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := NewHistory(rejected)
			done := map[string]func(error){}
			for _, batch := range []string{"a", "b", "c"} {
				done[batch] = h.Record(1, batch)
			}
			done["x"] = h.Record(5, "x")
			for _, a := range tt.responses {
				done[a.batch](a.err)
			}
			err := h.Check(strings.Split(tt.state, ""))
			if tt.want == "" && err != nil {
				t.Errorf("check = %v, want nil", err)
			}
			if tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
				t.Errorf("check = %v, want an error with %q", err, tt.want)
			}
		})
	}
}
