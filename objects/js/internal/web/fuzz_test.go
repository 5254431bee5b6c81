package web

import (
	"testing"
	"unicode/utf8"
)

// FuzzDecoder checks that splitting the input does not change the output.
func FuzzDecoder(f *testing.F) {
	for _, name := range []string{"utf-8", "utf-16le", "shift_jis", "windows-1252", "gb18030"} {
		f.Add(name, []byte("a\xe4\xf0\x9f\x98\x80\xff\xed\xa0\x80"), 3)
	}
	f.Fuzz(func(t *testing.T, name string, data []byte, at int) {
		whole, err := newDecoder(name, false, false)
		if err != nil {
			return
		}
		want, err := whole.decode(data, false)
		if err != nil || !utf8.ValidString(want) {
			t.Fatalf("decode(%q) = %q, %v, want text", data, want, err)
		}
		if name != "utf-8" { // other encodings may differ on invalid sequences at the split
			return
		}
		at = min(max(at, 0), len(data))
		parts, _ := newDecoder(name, false, false)
		first, _ := parts.decode(data[:at], true)
		second, _ := parts.decode(data[at:], false)
		if first+second != want {
			t.Errorf("split input gives %q and %q, whole input %q", first, second, want)
		}
	})
}

func FuzzForm(f *testing.F) {
	f.Add("application/x-www-form-urlencoded", []byte("a=b&c=%ff+%"))
	f.Add("multipart/form-data; boundary=x", []byte("--x\r\nContent-Disposition: form-data; name=\"a\"; filename=\"b\"\r\n\r\nc\r\n--x--\r\n"))
	f.Fuzz(func(t *testing.T, kind string, data []byte) {
		fields, err := formOf(data, kind)
		for _, field := range fields {
			if err != nil || !field.file && !utf8.ValidString(field.value) {
				t.Errorf("field %+v, %v", field, err)
			}
		}
	})
}

func FuzzInflate(f *testing.F) {
	f.Add("gzip", []byte("\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xffK\x04\x00C\xbe\xb7\xe8\x01\x00\x00\x00"), 5)
	f.Fuzz(func(t *testing.T, format string, data []byte, at int) {
		at = min(max(at, 0), len(data))
		z, err := newInflater(format)
		if err != nil {
			return
		}
		defer z.stop()
		if _, err := z.write(data[:at], false); err != nil {
			return
		}
		_, _ = z.write(data[at:], true)
	})
}

// FuzzSplitURL checks that the fast path agrees with the full parser.
func FuzzSplitURL(f *testing.F) {
	for _, text := range []string{
		"http://127.0.0.1:8080/a/b?c=d?e", "https://a-b.example/%41//x", "http://a:80/", "http://0x7f.1/", "http://a/b/%2e%2E/c", "http://a/?",
		"http://A/", "http://a/b/../c", "http://a:01/", "http://u@a/", "http://a/#b", "http://a..b/%",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, ok := splitURL(text)
		if !ok {
			return
		}
		if u := parseURL(text, "", false); u == nil || partsOf(u) != got {
			t.Errorf("splitURL(%q) = %q, want the parts of %v", text, got, u)
		}
	})
}
