package inspect

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/actor"
)

// Entry is a key with its decoded value. Its JSON encoding is stable.
type Entry struct {
	Key    string `json:"key"`
	KeyHex string `json:"key_hex,omitempty"` // set if the key is not UTF-8, in which case Key is only an approximation
	Bytes  int    `json:"bytes"`             // size of the stored value
	// Encoding is "json", "javascript", "text" or "bytes". The value of "bytes" is {"hex": "..."}. A value
	// that cannot be decoded has that encoding too.
	Encoding string          `json:"encoding"`
	Value    json.RawMessage `json:"value"`
	Omitted  bool            `json:"omitted"` // Value is null because it is too large for a list
}

// maxValueDepth limits the nesting of a decoded value, because indenting it takes quadratic space.
const maxValueDepth = 100

// A ValueFormatter converts a stored JavaScript value to JSON of at most limit bytes and the given nesting
// depth. It returns nil if the value is invalid or exceeds a limit; tooLarge reports the first limit.
type ValueFormatter func(stored []byte, limit, depth int) (value json.RawMessage, tooLarge bool)

// newEntry decodes a stored value, which starts with its encoding tag. It omits a value that has more
// than limit bytes, or whose JSON has several times as many. format may be nil.
func newEntry(key string, stored []byte, limit int, format ValueFormatter) Entry {
	var tag actor.Encoding
	if len(stored) > 0 {
		tag, stored = actor.Encoding(stored[0]), stored[1:]
	}
	e := Entry{Key: key, Bytes: len(stored), Encoding: "bytes", Omitted: len(stored) > limit}
	if !utf8.ValidString(key) {
		e.KeyHex = hex.EncodeToString([]byte(key))
	}
	switch {
	case tag == actor.EncodingJSON && (e.Omitted || utf8.Valid(stored) && json.Valid(stored) && jsonDepth(stored) <= maxValueDepth):
		if e.Encoding = "json"; !e.Omitted {
			e.Value = bytes.Clone(stored)
		}
	case tag == actor.EncodingStructured && e.Omitted:
		e.Encoding = "javascript"
	case tag == actor.EncodingStructured && format != nil:
		most := min(maxExpansion*limit, maxDecodedBytes)
		switch value, tooLarge := format(stored, most, maxValueDepth); {
		case value != nil && jsonDepth(value) <= maxValueDepth:
			e.Encoding, e.Value = "javascript", value
		case tooLarge && most < maxDecodedBytes:
			e.Encoding, e.Omitted = "javascript", true
		}
	case tag == actor.EncodingRaw && !e.Omitted && isText(stored):
		e.Encoding = "text"
		e.Value, _ = json.Marshal(string(stored)) // cannot fail
	}
	if e.Value == nil && !e.Omitted {
		e.Value = json.RawMessage(`{"hex":"` + hex.EncodeToString(stored) + `"}`)
	}
	return e
}

// Limits on the JSON of a JavaScript value, which repeats what the stored form shares.
const (
	maxExpansion    = 8
	maxDecodedBytes = 16 << 20
)

func isText(data []byte) bool {
	control := func(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune("\t\n\r", r) }
	return utf8.Valid(data) && !bytes.ContainsFunc(data, control)
}

// jsonDepth returns the nesting depth of valid JSON.
func jsonDepth(data []byte) (deepest int) {
	depth, quoted := 0, false
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '[' || c == '{':
			depth++
			deepest = max(deepest, depth)
		case c == ']' || c == '}':
			depth--
		}
	}
	return deepest
}
