package idempotency

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
)

func TestKeyOf(t *testing.T) {
	keyOf := func(id actor.Identity, key string, headers ...string) *Key {
		r := httptest.NewRequest(http.MethodPost, "/", http.NoBody)
		r.Header.Set("Idempotency-Key", key)
		for header := range slices.Chunk(headers, 2) {
			r.Header.Set(header[0], header[1])
		}
		k, err := KeyOf(r, actor.SocketID{}, id, nil)
		if err != nil {
			t.Fatalf("KeyOf(%q) = %v", key, err)
		}
		return k
	}
	nobody, ada := actor.Identity{}, actor.Identity{Subject: "ada"}
	plain := keyOf(nobody, "k")
	for name, tt := range map[string]struct {
		a, b                 *Key
		sameKey, sameRequest bool
	}{
		"quoted":          {plain, keyOf(nobody, `"k"`), true, true},
		"retry":           {plain, keyOf(nobody, `"k";retry`), true, true},
		"timed retry":     {keyOf(nobody, "k;t=5"), keyOf(nobody, "k;t=5;retry"), true, true},
		"another time":    {keyOf(nobody, "k;t=5"), keyOf(nobody, "k;t=6"), false, true},
		"timed or not":    {plain, keyOf(nobody, "k;t=5"), false, true},
		"key of a call":   {plain, keyOf(nobody, "k", "Holdfast-Call-Key", "k"), false, true},
		"identity":        {plain, keyOf(ada, "k"), false, true},
		"claims":          {keyOf(ada, "k"), keyOf(actor.Identity{Subject: "ada", Claims: `{"role":"admin"}`}, "k"), true, false},
		"Authorization":   {plain, keyOf(nobody, "k", "Authorization", "x"), true, false},
		"Cookie":          {plain, keyOf(nobody, "k", "Cookie", "x"), true, false},
		"custom header":   {plain, keyOf(nobody, "k", "X-Player", "x"), true, false},
		"proxy's user":    {plain, keyOf(nobody, "k", "X-Forwarded-User", "x"), true, false},
		"RPC method":      {plain, keyOf(nobody, "k", "Holdfast-Rpc", "x"), true, false},
		"proxy's headers": {plain, keyOf(nobody, "k", "X-Forwarded-For", "x", "X-Amzn-Trace-Id", "x", "X-Request-Id", "x", "Cf-Ray", "x"), true, true},
	} {
		if key, request := tt.a.Name == tt.b.Name, tt.a.Fingerprint == tt.b.Fingerprint; key != tt.sameKey || request != tt.sameRequest {
			t.Errorf("%s: same key %v, same request %v, want %v and %v", name, key, request, tt.sameKey, tt.sameRequest)
		}
	}
}

func FuzzParseKey(f *testing.F) {
	for _, value := range []string{``, `""`, `abc`, `"abc"`, `"a\"b\\c"`, `"a`, `a"b`, `"a\n"`, `a b`, `"a b"`, `a,b`, "\"\x7f\"", `"a";p=1`} {
		f.Add(value)
	}
	f.Add("a;t=1;retry")
	f.Fuzz(func(t *testing.T, value string) {
		text, created, _, ok := parse(value)
		if !ok {
			return
		}
		if created < 0 {
			t.Errorf("parse(%q) has the time %d", value, created)
		}
		quoted := []byte{'"'}
		for _, c := range []byte(text) {
			if c == '"' || c == '\\' {
				quoted = append(quoted, '\\')
			}
			quoted = append(quoted, c)
		}
		if again, _, _, ok := parse(string(append(quoted, '"'))); !ok || again != text {
			t.Errorf("parse(%q) = %q, its quoted form gives %q, %v", value, text, again, ok)
		}
	})
}
