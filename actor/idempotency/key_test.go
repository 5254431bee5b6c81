package idempotency

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
)

// A call gets the same derived key and fingerprint whether or not it carried the client's key.
func TestDeriveKeepsReplacedKey(t *testing.T) {
	for _, text := range []string{"a", "a.b.c", strings.Repeat("x", maxKeyBytes)} {
		derive := func(header http.Header) *Key {
			call := httptest.NewRequest(http.MethodPost, "/", http.NoBody)
			call.Header = header
			(&Key{Text: text}).Derive(call, CallKey{1})
			key, err := KeyOf(call, actor.SocketID{}, nil)
			if err != nil {
				t.Fatalf("KeyOf(%q) = %v", header.Get(headerKey), err)
			}
			return key
		}
		plain, forwarded := derive(http.Header{}), derive(http.Header{headerKey: {text}})
		if plain.Replaced != "" || forwarded.Replaced != text {
			t.Errorf("Replaced = %q and %q, want none and %q", plain.Replaced, forwarded.Replaced, text)
		}
		if plain.Text != forwarded.Text || plain.Fingerprint != forwarded.Fingerprint {
			t.Errorf("keys differ: %+v and %+v", plain, forwarded)
		}
	}
}

func FuzzParseKey(f *testing.F) {
	for _, value := range []string{``, `""`, `abc`, `"abc"`, `"a\"b\\c"`, `"a`, `a"b`, `"a\n"`, `a b`, `"a b"`, `a,b`, "\"\x7f\"", `"a";p=1`} {
		f.Add(value)
	}
	f.Add(derivedPrefix + "a.b.Yw")
	f.Fuzz(func(t *testing.T, value string) {
		value, replaced := cutReplaced(value)
		if len(replaced) > maxKeyBytes {
			t.Errorf("the replaced key has %d bytes", len(replaced))
		}
		text, ok := parse(value)
		if !ok {
			return
		}
		if text == "" || len(text) > maxKeyBytes {
			t.Errorf("parse(%q) has %d bytes", value, len(text))
		}
		quoted := []byte{'"'}
		for _, c := range []byte(text) {
			if c == '"' || c == '\\' {
				quoted = append(quoted, '\\')
			}
			quoted = append(quoted, c)
		}
		if again, ok := parse(string(append(quoted, '"'))); !ok || again != text {
			t.Errorf("parse(%q) = %q, its quoted form gives %q, %v", value, text, again, ok)
		}
	})
}
