package envelope

import (
	"bytes"
	"testing"
)

func TestParse(t *testing.T) {
	for message, want := range map[string]bool{
		"M1 hello world": true, "M0 ": true, "Z7 future": true, "M9007199254740991 x": true,
		"": false, "M": false, "M1": false, "M x": false, "m1 x": false, "M01 x": false, "M+1 x": false, "M1_0 x": false,
		"M9007199254740992 x": false, `{"type": "chat"}`: false,
	} {
		if _, _, _, err := Parse([]byte(message)); (err == nil) != want {
			t.Errorf("Parse(%q) = %v, want success %t", message, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("M12 hello"))
	f.Add([]byte("P0 "))
	f.Fuzz(func(t *testing.T, message []byte) {
		kind, number, payload, err := Parse(message)
		if again := append(AppendHeader(nil, kind, number), payload...); err == nil && !bytes.Equal(again, message) {
			t.Errorf("a message with two encodings: %q and %q", message, again)
		}
	})
}
