package loadgen

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var responses = []struct {
	text   string
	status int
	owner  string
	last   bool
}{
	{text: "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nHoldfast-Owner-Url: http://a:1\r\n\r\n{}", status: 200, owner: "http://a:1"},
	{text: "HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nContent-Length: 0\r\n\r\n", status: 503, last: true},
	{text: "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n10\r\n0\r\n\r\n", status: 200},
	{text: "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", status: 200},
}

func TestParseResponse(t *testing.T) {
	for _, want := range responses {
		got, complete, err := parseResponse([]byte(want.text))
		if err != nil || !complete || got.status != want.status || string(got.owner) != want.owner || got.last != want.last {
			t.Errorf("parseResponse(%q) = %+v, %t, %v, want %+v", want.text, got, complete, err, want)
		}
		for n := range len(want.text) {
			if _, complete, err := parseResponse([]byte(want.text[:n])); complete || err != nil {
				t.Errorf("parseResponse(%q) = %t, %v, want incomplete", want.text[:n], complete, err)
			}
		}
	}
	for _, text := range []string{
		"SSH-2.0\r\n\r\n", "HTTP/1.1 OK!\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Length: x\r\n\r\n", responses[0].text + "x",
	} {
		if _, _, err := parseResponse([]byte(text)); err == nil {
			t.Errorf("parseResponse(%q) succeeded, want an error", text)
		}
	}
}

func FuzzParseResponse(f *testing.F) {
	for _, r := range responses {
		f.Add([]byte(r.text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, complete, err := parseResponse(data); complete && err != nil {
			t.Errorf("parseResponse(%q) is complete and has the error %v", data, err)
		}
	})
}
