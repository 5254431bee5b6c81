package inspect

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"os"
	"strings"
	"testing"
)

// engineSamples returns the values that the JavaScript engine's tests pin, in hexadecimal.
func engineSamples(tb testing.TB) (samples []string) {
	tb.Helper()
	text, err := os.ReadFile("../../objects/js/internal/engine/testdata/format1.txt")
	if err != nil {
		tb.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		samples = append(samples, strings.Fields(line)[0])
	}
	return samples
}

func unhex(tb testing.TB, text string) []byte {
	tb.Helper()
	data, err := hex.DecodeString(text)
	if err != nil {
		tb.Fatal(err)
	}
	return data
}

func TestDecodeStructured(t *testing.T) {
	want := map[string]string{
		"0101":                           `{"$type":"undefined"}`,
		"010501":                         `-1`,
		"01069a9999999999b93f":           `0.1`,
		"0106000000000000f87f":           `{"$type":"Number","value":"NaN"}`,
		"010713010000000000000000":       `{"$type":"BigInt","value":"-18446744073709551616"}`,
		"010903ac203dd800de":             `"€😀"`,
		"010e058131c18133c200":           `{"$type":"Array","length":5,"properties":{"1":1,"3":2}}`,
		"010f00b04cb01ff77142":           `{"$type":"Date","value":"2009-02-13T23:31:30.123Z"}`,
		"0110808176":                     `{"$type":"RegExp","source":"","flags":"v"}`,
		"011101c2c2":                     `{"$type":"Map","entries":[[2,2]]}`,
		"01140402041306010002000300":     `{"$type":"Uint16Array","byteOffset":2,"byteLength":4,"buffer":{"$type":"ArrayBuffer","hex":"010002000300"}}`,
		"011505817400150281720000":       `{"$type":"TypeError","message":"t","cause":{"$type":"RangeError","message":"r"}}`,
		"010d030b00000a010b010181730a01": `[{},{},{"s":{}}]`,
		"010b000181630d010a00":           `{"c":[{"$type":"Circular"}]}`,

		"010d040b000281618162c1c20b00c381780b010281628161c1c20b02018161c1": `[{"a":1,"b":2},{"a":3,"b":"x"},{"b":1,"a":2},{"a":1}]`,
	}
	for _, sample := range engineSamples(t) {
		data := unhex(t, sample)
		got, err := decodeStructured(data, maxDecodedBytes)
		if text, known := want[sample]; err != nil || !json.Valid(got) || known && string(got) != text {
			t.Errorf("decodeStructured(%s) = %s, %v, want %s", sample, got, err, text)
		}
		delete(want, sample)
		if got, err := decodeStructured(data[:len(data)-1], maxDecodedBytes); err == nil {
			t.Errorf("decodeStructured(%s) without its last byte = %s, want an error", sample, got)
		}
	}
	if len(want) > 0 {
		t.Errorf("the engine has no samples for %v", want)
	}
}

func TestNewEntry(t *testing.T) {
	// Each array holds the next one twice, so the JSON would have 2^50 elements.
	bomb := "\x02\x01" + strings.Repeat("\x0d\x02", 50) + "\x0d\x00"
	for i := 50; i > 0; i-- {
		bomb += string([]byte{tagReference, byte(i)})
	}
	for stored, want := range map[string]string{
		"":                                     `text ""`,
		"\x00plain\n":                          `text "plain\n"`,
		"\x00\x1b[2J":                          `bytes {"hex":"1b5b324a"}`,
		"\x01" + `{"a":"]\"["}`:                `json {"a":"]\"["}`,
		"\x01{":                                `bytes {"hex":"7b"}`,
		"\x02\x01\xc1":                         `javascript 1`,
		"\x02\x02\xc1":                         `bytes {"hex":"02c1"}`,
		"\x09a":                                `bytes {"hex":"61"}`,
		"\x01" + strings.Repeat("1", 1001):     `json omitted`,
		bomb:                                   `javascript omitted`,
		"\x02\x01" + strings.Repeat("\x16", 3): `bytes {"hex":"01161616"}`,
	} {
		e := newEntry("k", []byte(stored), 1000)
		got := e.Encoding + " " + string(e.Value)
		if e.Omitted {
			got += "omitted"
		}
		if got != want {
			t.Errorf("newEntry(%.30q) = %s, want %s", stored, got, want)
		}
	}
	deep := "\x01" + strings.Repeat("[", 200) + strings.Repeat("]", 200)
	if e := newEntry("\xff", []byte(deep), 1000); e.Encoding != "bytes" || e.KeyHex != "ff" {
		t.Errorf("a deep value under a binary key = %+v, want bytes and the key in hexadecimal", e)
	}
}

func FuzzNewEntry(f *testing.F) {
	for _, sample := range engineSamples(f) {
		f.Add(append([]byte{2}, unhex(f, sample)...))
	}
	f.Fuzz(func(t *testing.T, stored []byte) {
		before := bytes.Clone(stored)
		encoded, err := json.Marshal(newEntry("k", stored, maxListedValueBytes))
		if err != nil || len(encoded) > 100*maxListedValueBytes || !bytes.Equal(stored, before) {
			t.Errorf("the entry has %d bytes, %v", len(encoded), err)
		}
	})
}
