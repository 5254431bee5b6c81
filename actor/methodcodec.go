package actor

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"reflect"
	"strings"
)

// maxReplyBytes limits the result of a method.
const maxReplyBytes = 8 << 20

// maxArgumentBytes limits the argument of a method.
const maxArgumentBytes = 1 << 20

// encodeJSON is json.Marshal without HTML escaping.
func encodeJSON(value any) ([]byte, error) {
	var data bytes.Buffer
	encoder := json.NewEncoder(&data)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(data.Bytes(), []byte("\n")), nil
}

// methodBody reads the argument of a call. It accepts the default content types of curl and fetch
// as JSON, and rejects others to reserve them for future encodings.
func methodBody(r *http.Request) ([]byte, error) {
	if text := r.Header.Get("Content-Type"); text != "" {
		switch kind, _, _ := mime.ParseMediaType(text); kind {
		case "application/json", "application/x-www-form-urlencoded", "text/plain":
		default:
			return nil, &Error{
				Status: http.StatusUnsupportedMediaType, Code: "unsupported_type",
				Message: fmt.Sprintf("The argument of a method is JSON, not %q.", text),
			}
		}
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, maxArgumentBytes+1))
	switch {
	case err != nil:
		return nil, err
	case len(body) > maxArgumentBytes:
		return nil, &Error{
			Status: http.StatusRequestEntityTooLarge, Code: "body_too_large",
			Message: fmt.Sprintf("The argument of a method has at most %d bytes.", maxArgumentBytes),
		}
	}
	return body, nil
}

// decodeArgument decodes a JSON argument. Unknown fields are errors, so that a misspelled field is
// not silently ignored. An empty body is the zero value.
func decodeArgument(body []byte, in any) error {
	if len(bytes.TrimSpace(body)) == 0 {
		return nil
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(in)
	if err == nil {
		if _, more := decoder.Token(); !errors.Is(more, io.EOF) {
			err = errors.New("unexpected data after the value")
		}
	}
	if err == nil {
		return nil
	}
	reason := strings.TrimPrefix(err.Error(), "json: ")
	if typeErr, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		reason = fmt.Sprintf("%s is a JSON %s, want %s", fieldName(typeErr.Field), typeErr.Value, jsonTypeName(typeErr.Type))
	}
	return &Error{Status: http.StatusBadRequest, Code: "bad_argument", Message: "Invalid argument: " + reason + "."}
}

// jsonTypeName describes a Go type in terms that a JSON client understands.
func jsonTypeName(t reflect.Type) string {
	switch kind := t.Kind(); {
	case reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()), t == reflect.TypeFor[[]byte]():
		return "string"
	case kind == reflect.Struct, kind == reflect.Map:
		return "object"
	case kind == reflect.Slice, kind == reflect.Array:
		return "array"
	default:
		return kind.String()
	}
}

func fieldName(field string) string {
	if field == "" {
		return "it"
	}
	return fmt.Sprintf("field %q", field)
}
