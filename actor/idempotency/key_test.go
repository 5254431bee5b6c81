package idempotency

import "testing"

func FuzzParseKey(f *testing.F) {
	for _, value := range []string{``, `""`, `abc`, `"abc"`, `"a\"b\\c"`, `"a`, `a"b`, `"a\n"`, `a b`, `"a b"`, `a,b`, "\"\x7f\"", `"a";p=1`} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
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
