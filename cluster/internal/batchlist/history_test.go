package batchlist

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestHistoryCheck(t *testing.T) {
	refused, unknown := errors.New("refused"), errors.New("unknown")
	type answer struct {
		batch string
		err   error
	}
	for _, tt := range []struct {
		name    string
		answers []answer
		state   string
		want    string // part of the error; empty: no error
	}{
		{"all is well", []answer{{"a", nil}, {"b", nil}}, "abc", ""},
		{"unknown may be missing", []answer{{"a", nil}, {"b", unknown}}, "a", ""},
		{"unknown may be there", []answer{{"a", nil}, {"b", unknown}}, "ab", ""},
		{"refused is missing", []answer{{"c", fmt.Errorf("%w: not owner", refused)}}, "ab", ""},
		{"later ownership goes on", []answer{{"a", nil}, {"c", unknown}, {"x", nil}}, "abx", ""},
		{"acknowledged is missing", []answer{{"a", nil}, {"b", nil}}, "a", "acknowledged and is missing"},
		{"refused took effect", []answer{{"a", nil}, {"b", fmt.Errorf("%w: not owner", refused)}}, "ab", "was refused"},
		{"twice", []answer{{"a", nil}}, "aa", "took effect twice"},
		{"order", []answer{{"a", nil}, {"b", nil}}, "ba", "after a later proposal"},
		{"gap", []answer{{"a", nil}, {"b", unknown}}, "ac", "of the same ownership"},
		{"invented", []answer{{"a", nil}}, "az", "never proposed"},
		{"answered twice", []answer{{"a", nil}, {"a", nil}}, "a", "answered twice"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := NewHistory(refused)
			done := map[string]func(error){}
			for _, batch := range []string{"a", "b", "c"} {
				done[batch] = h.Note(1, batch)
			}
			done["x"] = h.Note(5, "x")
			for _, a := range tt.answers {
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
