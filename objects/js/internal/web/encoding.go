package web

import (
	"encoding/base64"
	"errors"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/transform"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// textAPI provides the host functions of TextEncoder, TextDecoder, atob and btoa.
type textAPI struct{ vm *engine.VM }

func (a textAPI) functions() map[string]engine.HostFunction {
	return map[string]engine.HostFunction{
		"encode": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			return a.vm.Bytes([]byte(arg(args, 0).Text())), nil // the prelude has made the text well-formed
		},
		"decode": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			d, err := newDecoder(arg(args, 1).Text(), arg(args, 2).Truthy(), arg(args, 3).Truthy())
			if err != nil {
				return engine.Undefined(), err
			}
			return a.decode(d, arg(args, 0), false)
		},
		"decoder": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			d, err := newDecoder(arg(args, 0).Text(), arg(args, 1).Truthy(), arg(args, 2).Truthy())
			if err != nil {
				return engine.Undefined(), err
			}
			return a.vm.Function("decode", 2, func(_ engine.Value, args []engine.Value) (engine.Value, error) {
				return a.decode(d, arg(args, 0), arg(args, 1).Truthy())
			}), nil
		},
		"encodingOf": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			name := encodingOf(arg(args, 0).Text())
			if name == "" {
				return engine.Undefined(), nil
			}
			return a.vm.String(name), nil
		},
		"atob": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			data, ok := atob(arg(args, 0).Text())
			if !ok {
				return engine.Undefined(), nil
			}
			return a.vm.String(fromLatin1(data)), nil
		},
		"btoa": func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			data, ok := toLatin1(arg(args, 0).Text())
			if !ok {
				return engine.Undefined(), nil
			}
			return a.vm.String(base64.StdEncoding.EncodeToString(data)), nil
		},
	}
}

func (a textAPI) decode(d *textDecoder, input engine.Value, more bool) (engine.Value, error) {
	data, _ := input.View()
	text, err := d.decode(data, more)
	if err != nil {
		return engine.Undefined(), err
	}
	return a.vm.String(text), nil
}

// textDecoder implements a decoder of the Encoding Standard.
type textDecoder struct {
	coding  *encoding.Decoder
	bytes   *charmap.Charmap // set for single-byte encodings
	utf8    bool
	keepBOM bool
	fatal   bool
	started bool   // some text has already been returned, so a byte order mark is no longer stripped
	failed  bool   // the input contained an invalid sequence
	rest    []byte // an incomplete character at the end of the previous input
}

func newDecoder(name string, keepBOM, fatal bool) (*textDecoder, error) {
	d := &textDecoder{utf8: name == "utf-8", keepBOM: keepBOM, fatal: fatal}
	if d.utf8 {
		return d, nil
	}
	coding, err := htmlindex.Get(name)
	if err != nil {
		return nil, engine.RangeError("%q is not a valid encoding.", name)
	}
	d.bytes, _ = coding.(*charmap.Charmap)
	if name == "iso-8859-8-i" { // differs from ISO-8859-8 only in text direction
		d.bytes = charmap.ISO8859_8
	}
	d.coding = coding.NewDecoder()
	return d, nil
}

// decode returns the text of data. If more is set, an incomplete character at the end is kept for
// the next call.
func (d *textDecoder) decode(data []byte, more bool) (string, error) {
	if len(d.rest) > 0 {
		data = append(d.rest, data...)
		d.rest = nil
	}
	var text string
	switch {
	case d.utf8:
		text = d.decodeUTF8(data, more)
	case d.bytes != nil:
		text = d.decodeBytes(data)
	default:
		text = d.decodeOther(data, more)
	}
	if d.fatal && d.failed {
		d.failed = false
		return "", engine.TypeError("Failed to decode input.")
	}
	if !d.started && text != "" {
		d.started = true
		if !d.keepBOM {
			text = strings.TrimPrefix(text, "\uFEFF")
		}
	}
	if !more {
		d.started = false
	}
	return text, nil
}

func (d *textDecoder) decodeUTF8(data []byte, more bool) string {
	if more {
		n := len(data) - incompleteSuffix(data)
		d.rest = append(d.rest, data[n:]...)
		data = data[:n]
	}
	d.failed = !utf8.Valid(data)
	return decodeUTF8(data)
}

// decodeBytes decodes a single-byte encoding. Unlike x/text, the standard maps unassigned bytes
// from 0x80 to 0x9F to the control characters with those values.
func (d *textDecoder) decodeBytes(data []byte) string {
	var text strings.Builder
	for _, b := range data {
		r := d.bytes.DecodeByte(b)
		if r == utf8.RuneError && b < 0xA0 {
			r = rune(b)
		}
		d.failed = d.failed || r == utf8.RuneError
		text.WriteRune(r)
	}
	return text.String()
}

func (d *textDecoder) decodeOther(data []byte, more bool) string {
	var text strings.Builder
	buffer := make([]byte, 4096)
	for {
		n, read, err := d.coding.Transform(buffer, data, !more)
		text.Write(buffer[:n])
		data = data[read:]
		if errors.Is(err, transform.ErrShortDst) {
			continue
		}
		if errors.Is(err, transform.ErrShortSrc) {
			d.rest = append(d.rest, data...)
		}
		break
	}
	if !more {
		d.coding.Reset()
	}
	d.failed = strings.ContainsRune(text.String(), utf8.RuneError)
	return text.String()
}

// incompleteSuffix returns the length of an unfinished UTF-8 sequence at the end of b.
func incompleteSuffix(b []byte) int {
	for n := 1; n <= min(3, len(b)); n++ {
		if tail := b[len(b)-n:]; utf8.RuneStart(tail[0]) {
			if tail[0] >= 0xC2 && !utf8.FullRune(tail) {
				return n
			}
			return 0
		}
	}
	return 0
}

// decodeUTF8 replaces each maximal invalid subsequence with one U+FFFD, as the Encoding Standard
// requires.
func decodeUTF8(b []byte) string {
	if utf8.Valid(b) {
		return string(b)
	}
	var text strings.Builder
	for len(b) > 0 {
		r, n := utf8.DecodeRune(b)
		if r == utf8.RuneError && n == 1 {
			n = max(1, maximalSubpart(b))
		}
		text.WriteRune(r)
		b = b[n:]
	}
	return text.String()
}

// maximalSubpart returns the length of the longest prefix of b that starts a valid sequence.
func maximalSubpart(b []byte) int {
	for n := min(3, len(b)); n > 1; n-- {
		if !utf8.FullRune(b[:n]) {
			return n
		}
	}
	return 1
}

// encodingOf returns the canonical name for an encoding label, or "" if the label is unknown.
func encodingOf(label string) string {
	label = strings.ToLower(strings.Trim(label, "\t\n\f\r "))
	coding, err := htmlindex.Get(label)
	if err != nil || strings.TrimSpace(label) != label { // htmlindex also trims non-ASCII white space
		return ""
	}
	name, err := htmlindex.Name(coding)
	if err != nil || name == "replacement" {
		return ""
	}
	return name
}

// atob implements the Infra Standard's forgiving base64: white space is ignored and padding is
// optional.
func atob(s string) ([]byte, bool) {
	s = strings.NewReplacer("\t", "", "\n", "", "\f", "", "\r", "", " ", "").Replace(s)
	if len(s)%4 == 0 {
		s = strings.TrimSuffix(strings.TrimSuffix(s, "="), "=")
	}
	data, err := base64.RawStdEncoding.DecodeString(s)
	return data, err == nil
}

func fromLatin1(b []byte) string {
	ascii := true
	for _, c := range b {
		ascii = ascii && c < utf8.RuneSelf
	}
	if ascii {
		return string(b)
	}
	var s strings.Builder
	for _, c := range b {
		s.WriteRune(rune(c))
	}
	return s.String()
}

// toLatin1 encodes s as ISO-8859-1. It returns false if s has a character above U+00FF.
func toLatin1(s string) ([]byte, bool) {
	b := make([]byte, 0, len(s))
	for _, r := range s {
		if r > 0xFF {
			return nil, false
		}
		b = append(b, byte(r))
	}
	return b, true
}
