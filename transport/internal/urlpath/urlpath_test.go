package urlpath

import (
	"net/url"
	"testing"
)

func TestNormalize(t *testing.T) {
	for path, want := range map[string]string{
		"/": "/", "/a:b@c[0];x=1": "/a:b@c[0];x=1", "/%68ealth": "/health", "/%2e%2E/%7e": "/../~", "/a%2fb%40": "/a%2Fb%40", "/%2568": "/%2568",
		`/ü "\|`: "/%C3%BC%20%22%5C%7C", "/%": "", "/%6": "", "/%zz": "", "/%+1": "",
	} {
		if got, ok := Normalize(path); got != want || ok != (want != "") {
			t.Errorf("Normalize(%q) = %q, %t, want %q", path, got, ok, want)
		}
	}
}

// The normal form means the same as the original, and is its own normal form.
func FuzzNormalize(f *testing.F) {
	f.Add("/%68%2f%25%36%38/ü")
	f.Fuzz(func(t *testing.T, path string) {
		want, err := url.PathUnescape(path)
		normal, ok := Normalize(path)
		got, _ := url.PathUnescape(normal)
		if again, _ := Normalize(normal); ok != (err == nil) || got != want || again != normal {
			t.Errorf("Normalize(%q) = %q, %t, and then %q", path, normal, ok, again)
		}
	})
}
