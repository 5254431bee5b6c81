package secrets

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestSecrets(t *testing.T) {
	keys := func(fills ...byte) (k Keys) {
		for _, b := range fills {
			k.Current = append(k.Current, bytes.Repeat([]byte{b}, secretsKeyBytes))
		}
		return k
	}
	s := new(Set)
	for _, change := range [][2]string{{"TOKEN", "abc"}, {"OTHER", "x"}, {"TOKEN", "hunter2"}, {"OTHER", ""}} {
		if err := s.Put(keys(1), change[0], change[1]); err != nil {
			t.Fatal(err)
		}
	}
	if open, err := s.Open(keys(2, 1)); err != nil || fmt.Sprint(open) != "map[TOKEN:hunter2]" || s.Revision != 4 {
		t.Errorf("Open = %v, %v at revision %d", open, err, s.Revision)
	}
	if data, err := json.Marshal(s); err != nil || bytes.Contains(data, []byte("hunter2")) {
		t.Errorf("the set is stored as %s, %v", data, err)
	}
	if _, err := s.Open(keys(2)); !errors.Is(err, ErrKey) {
		t.Errorf("Open with another key: %v, want ErrKey", err)
	}
	// A node with the wrong key can write a secret, and does not destroy the others.
	mixed := *s
	if err := mixed.Put(keys(3), "A", "b"); err != nil || !mixed.Reencrypt(keys(3, 1)) {
		t.Errorf("Put with another key: %v, or no re-encryption once the old key is back", err)
	}
	if open, err := mixed.Open(keys(3)); fmt.Sprint(open) != "map[A:b TOKEN:hunter2]" {
		t.Errorf("Open after the old key was restored = %v, %v", open, err)
	}
	// During a key rotation there are two keys, and their order differs between nodes.
	for _, step := range []struct {
		keys Keys
		want bool
	}{{keys(1), false}, {keys(1, 2), true}, {keys(2, 1), false}, {keys(2), false}} {
		if got := s.Reencrypt(step.keys); got != step.want {
			t.Errorf("Reencrypt with keys %v = %v, want %v", step.keys, got, step.want)
		}
	}
	if open, err := s.Open(keys(2)); err != nil || open["TOKEN"] != "hunter2" {
		t.Errorf("Open with the new key = %v, %v", open, err)
	}
	for _, wrong := range [][2]string{{"a-b", "x"}, {"", "x"}, {"A", strings.Repeat("x", MaxBytes)}} {
		if err := s.Put(keys(2), wrong[0], wrong[1]); err == nil {
			t.Errorf("Put %q of %d bytes succeeds", wrong[0], len(wrong[1]))
		}
	}
	s.Values["TOKEN"], s.Values["MOVED"] = nil, s.Values["TOKEN"]
	if _, err := s.Open(keys(2)); err == nil {
		t.Error("a secret under another name is opened")
	}
}
