package inspect

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

func fakeFormatter(stored []byte, _, _ int) (json.RawMessage, bool) {
	if string(stored) == "one" {
		return json.RawMessage("1"), false
	}
	return nil, string(stored) == "large"
}

func TestNewEntry(t *testing.T) {
	for stored, want := range map[string]string{
		"":                                 `text ""`,
		"\x00plain\n":                      `text "plain\n"`,
		"\x00\x1b[2J":                      `bytes {"hex":"1b5b324a"}`,
		"\x01" + `{"a":"]\"["}`:            `json {"a":"]\"["}`,
		"\x01{":                            `bytes {"hex":"7b"}`,
		"\x02one":                          `javascript 1`,
		"\x02\x02\xc1":                     `bytes {"hex":"02c1"}`,
		"\x09a":                            `bytes {"hex":"61"}`,
		"\x01" + strings.Repeat("1", 1001): `json omitted`,
		"\x02large":                        `javascript omitted`,
	} {
		e := newEntry("k", []byte(stored), 1000, fakeFormatter)
		got := e.Encoding + " " + string(e.Value)
		if e.Omitted {
			got += "omitted"
		}
		if got != want {
			t.Errorf("newEntry(%.30q) = %s, want %s", stored, got, want)
		}
	}
	deep := "\x01" + strings.Repeat("[", 200) + strings.Repeat("]", 200)
	if e := newEntry("\xff", []byte(deep), 1000, fakeFormatter); e.Encoding != "bytes" || e.KeyHex != "ff" {
		t.Errorf("a deep value under a binary key = %+v, want bytes and the key in hexadecimal", e)
	}
}

func FuzzNewEntry(f *testing.F) {
	f.Add([]byte("\x01" + `{"a":[1]}`))
	f.Fuzz(func(t *testing.T, stored []byte) {
		before := bytes.Clone(stored)
		encoded, err := json.Marshal(newEntry("k", stored, maxListedValueBytes, fakeFormatter))
		if err != nil || len(encoded) > 100*maxListedValueBytes || !bytes.Equal(stored, before) {
			t.Errorf("the entry has %d bytes, %v", len(encoded), err)
		}
	})
}

func TestReplaceLoneSurrogates(t *testing.T) {
	const line, want = `"\ud83d\ude00 \ud83d \uDE00 \\ud83d \ud700"`, `"\ud83d\ude00 \ufffd \ufffd \\ud83d \ud700"`
	if got := replaceLoneSurrogates([]byte(line)); string(got) != want {
		t.Errorf("replaceLoneSurrogates(%s) = %s, want %s", line, got, want)
	}
}
