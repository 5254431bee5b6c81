package objects

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"math"
	"net/http"
	"slices"
	"strconv"
	"unicode/utf16"

	"github.com/holdfast-dev/holdfast/actor"
)

// maxBodyBytes limits a request body, so that it fits in one stored value with some metadata.
const maxBodyBytes = actor.MaxValueBytes - 16<<10

// rawJSON is a JSON value exactly as the client sent it. nil means absent.
type rawJSON = json.RawMessage

// jsonObject is a JSON object that preserves member order and the text of values.
type jsonObject []jsonMember

type jsonMember struct {
	name  string
	value rawJSON
}

// readObject reads a request body as a JSON object. Call it before reading storage, because other
// events can run and change storage while it waits for a large body.
func readObject(r *http.Request) (jsonObject, error) {
	data, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, maxBodyBytes))
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		// Drain the body: a client that is cut off while sending may miss the response.
		_, _ = io.CopyN(io.Discard, r.Body, maxBodyBytes)
		return nil, &requestBodyError{http.StatusRequestEntityTooLarge, "body_too_large", "The request body exceeds this class's size limit."}
	case err != nil:
		return nil, &requestBodyError{http.StatusBadRequest, "bad_body", "The request body could not be read."}
	}
	return parseObject(data)
}

// parseObject parses a JSON object. It returns an error for invalid JSON and for null. Arrays,
// strings, numbers and booleans are treated as an empty object.
func parseObject(data []byte) (jsonObject, error) {
	data = bytes.ToValidUTF8(data, []byte("\uFFFD"))
	if !json.Valid(data) || string(bytes.TrimSpace(data)) == "null" {
		return nil, &requestBodyError{http.StatusBadRequest, "bad_json", "The request body must be a JSON object."}
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	if first, err := decoder.Token(); err != nil || first != json.Delim('{') {
		return nil, err
	}
	var o jsonObject
	for decoder.More() {
		token, err := decoder.Token()
		if err != nil {
			return nil, err
		}
		name, _ := token.(string) // keys in valid JSON are strings
		m := jsonMember{name: name}
		if err := decoder.Decode(&m.value); err != nil {
			return nil, err
		}
		o = append(o, m)
	}
	return o, nil
}

// get returns the value of the last member with the given name, or nil.
func (o jsonObject) get(name string) rawJSON {
	for _, m := range slices.Backward(o) {
		if m.name == name {
			return m.value
		}
	}
	return nil
}

// set changes the last member of that name in place, or adds one.
func (o *jsonObject) set(name string, v rawJSON) {
	for i := len(*o) - 1; i >= 0; i-- {
		if (*o)[i].name == name {
			(*o)[i].value = v
			return
		}
	}
	*o = append(*o, jsonMember{name, v})
}

// text returns the named member, or false if it is not a string or has a lone surrogate.
func (o jsonObject) text(name string) (string, bool) { return textOf(o.get(name)) }

// number returns the named member, or false if it is not a finite number.
func (o jsonObject) number(name string) (float64, bool) { return numberOf(o.get(name)) }

// integer returns the named member, or false if it is not an integer of at most 53 bits.
func (o jsonObject) integer(name string) (int, bool) {
	n, ok := o.number(name)
	if !ok || n != math.Trunc(n) || math.Abs(n) > 1<<53-1 {
		return 0, false
	}
	return int(n), true
}

// MarshalJSON implements json.Marshaler.
func (o jsonObject) MarshalJSON() ([]byte, error) {
	var out bytes.Buffer
	out.WriteByte('{')
	for i, m := range o {
		if i > 0 {
			out.WriteByte(',')
		}
		out.Write(encode(m.name))
		out.WriteByte(':')
		out.Write(m.value)
	}
	out.WriteByte('}')
	return out.Bytes(), nil
}

func textOf(v rawJSON) (string, bool) {
	var s string
	if len(v) == 0 || v[0] != '"' || hasLoneSurrogate(v) || json.Unmarshal(v, &s) != nil {
		return "", false
	}
	return s, true
}

func numberOf(v rawJSON) (float64, bool) {
	if len(v) == 0 || v[0] != '-' && (v[0] < '0' || v[0] > '9') {
		return 0, false
	}
	n, err := strconv.ParseFloat(string(v), 64)
	return n, err == nil
}

// truthy reports whether v is truthy in JavaScript.
func truthy(v rawJSON) bool {
	if n, ok := numberOf(v); ok {
		return n != 0
	}
	switch string(v) {
	case "", "null", "false", `""`:
		return false
	}
	return true
}

// hasLoneSurrogate reports whether a JSON string escapes half of a surrogate pair, which UTF-8
// cannot represent.
func hasLoneSurrogate(v rawJSON) bool {
	for i := 0; i < len(v); i++ {
		if v[i] != '\\' {
			continue
		}
		unit, ok := escapedUnit(v[i:])
		switch {
		case !ok:
			i++ // a short escape such as \n or \\
		case !utf16.IsSurrogate(unit):
			i += 5
		default:
			low, _ := escapedUnit(v[i+6:])
			if utf16.DecodeRune(unit, low) == '\uFFFD' {
				return true
			}
			i += 11
		}
	}
	return false
}

// escapedUnit returns the code unit of an escape with four hex digits at the start of s.
func escapedUnit(s []byte) (rune, bool) {
	if len(s) < 6 || s[0] != '\\' || s[1] != 'u' {
		return 0, false
	}
	unit, err := strconv.ParseUint(string(s[2:6]), 16, 16)
	return rune(unit), err == nil
}
