package js

import (
	"encoding/hex"
	"encoding/json"
	"os"
	"strings"
	"testing"
)

// engineSamples returns the values that the JavaScript engine's tests pin, in hexadecimal.
func engineSamples(tb testing.TB) (samples []string) {
	tb.Helper()
	text, err := os.ReadFile("internal/engine/testdata/format1.txt")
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

func TestFormatValue(t *testing.T) {
	r := New(Config{})
	defer r.Close()
	want := map[string]string{
		"0101":                           `{"$type":"undefined"}`,
		"010501":                         `-1`,
		"01069a9999999999b93f":           `0.1`,
		"0106000000000000f87f":           `{"$type":"Number","value":"NaN"}`,
		"010713010000000000000000":       `{"$type":"BigInt","value":"-18446744073709551616"}`,
		"010903ac203dd800de":             `"€😀"`,
		"010e058131c18133c200":           `{"$type":"Array","length":5,"properties":{"1":1,"3":2}}`,
		"010f00b04cb01ff77142":           `{"$type":"Date","value":"2009-02-13T23:31:30.123Z"}`,
		"0110808176":                     `{"$type":"RegExp","source":"(?:)","flags":"v"}`,
		"011101c2c2":                     `{"$type":"Map","entries":[[2,2]]}`,
		"01140402041306010002000300":     `{"$type":"Uint16Array","byteOffset":2,"byteLength":4,"buffer":{"$type":"ArrayBuffer","hex":"010002000300"}}`,
		"011505817400150281720000":       `{"$type":"TypeError","message":"t","cause":{"$type":"RangeError","message":"r"}}`,
		"010d030b00000a010b010181730a01": `[{},{},{"s":{}}]`,
		"010b000181630d010a00":           `{"c":[{"$type":"Circular"}]}`,

		"010d040b000281618162c1c20b00c381780b010281628161c1c20b02018161c1": `[{"a":1,"b":2},{"a":3,"b":"x"},{"b":1,"a":2},{"a":1}]`,
	}
	for _, sample := range engineSamples(t) {
		data := unhex(t, sample)
		got, _ := r.FormatValue(data, 1<<20, 100)
		if text, known := want[sample]; !json.Valid(got) || known && string(got) != text {
			t.Errorf("FormatValue(%s) = %s, want %s", sample, got, text)
		}
		delete(want, sample)
		if got, tooLarge := r.FormatValue(data[:len(data)-1], 1<<20, 100); got != nil || tooLarge {
			t.Errorf("FormatValue(%s) without its last byte = %s, want an error", sample, got)
		}
	}
	if len(want) > 0 {
		t.Errorf("the engine has no samples for %v", want)
	}
}

func TestFormatValueIsLimited(t *testing.T) {
	r := New(Config{})
	defer r.Close()
	// Each array holds the next one twice, so the JSON would have 2^50 elements.
	bomb := "\x01" + strings.Repeat("\x0d\x02", 50) + "\x0d\x00"
	for i := 50; i > 0; i-- {
		bomb += string([]byte{0x0a, byte(i)})
	}
	if got, tooLarge := r.FormatValue([]byte(bomb), 8000, 100); got != nil || !tooLarge {
		t.Errorf("FormatValue of a value with shared parts = %.30s, %t, want it to be too large", got, tooLarge)
	}
	if got, tooLarge := r.FormatValue([]byte(bomb), 8000, 10); got != nil || tooLarge {
		t.Errorf("FormatValue of a deep value = %.30s, %t, want it to be invalid", got, tooLarge)
	}
}
