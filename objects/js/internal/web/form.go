package web

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"strings"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// maxFormBytes limits the size of a body that is parsed as a form.
const maxFormBytes = 8 << 20

// maxFields limits the number of fields in a form or query. A two-byte field can cost hundreds of
// bytes of memory.
const maxFields = 10_000

func errFields() error {
	return engine.RangeError("The form or query has more than %d fields.", maxFields)
}

// formField is one entry of a form. Only files have a filename and a contentType.
type formField struct {
	name, value, filename, contentType string
	file                               bool
}

// parseBody returns four items for each form field: name, value, file name and content type. The
// last two are undefined unless the field is a file.
func (a *API) parseBody(_ engine.Value, args []engine.Value) (engine.Value, error) {
	data, _ := arg(args, 0).Data()
	fields, err := formOf(data, arg(args, 1).Text())
	if err != nil {
		return engine.Undefined(), err
	}
	var items []engine.Value
	for _, f := range fields {
		if f.file {
			items = append(items, a.vm.String(f.name), a.vm.Bytes([]byte(f.value)), a.vm.String(f.filename), a.vm.String(f.contentType))
			continue
		}
		items = append(items, a.vm.String(f.name), a.vm.String(f.value), engine.Undefined(), engine.Undefined())
	}
	return a.vm.Array(items...), nil
}

func formOf(data []byte, contentType string) ([]formField, error) {
	if len(data) > maxFormBytes {
		return nil, engine.RangeError("The form is %d bytes, which exceeds the limit of %d.", len(data), maxFormBytes)
	}
	kind, parameters, err := mime.ParseMediaType(contentType)
	if err != nil {
		return nil, engine.TypeError("Content-Type %q cannot be read: %s", contentType, err)
	}
	switch kind {
	case "application/x-www-form-urlencoded":
		var fields []formField
		list, err := parseForm(decodeUTF8(data))
		for i := 0; i < len(list); i += 2 {
			fields = append(fields, formField{name: list[i], value: list[i+1]})
		}
		return fields, err
	case "multipart/form-data":
		if parameters["boundary"] == "" {
			return nil, engine.TypeError("No boundary string in Content-Type header.")
		}
		return multipartOf(data, parameters["boundary"])
	}
	return nil, engine.TypeError("Unrecognized Content-Type header value. FormData can only parse the following MIME types: " +
		"multipart/form-data, application/x-www-form-urlencoded.")
}

func multipartOf(data []byte, boundary string) ([]formField, error) {
	if !bytes.Contains(data, []byte("--"+boundary)) {
		return nil, engine.TypeError("The form cannot be read: it does not contain its boundary.")
	}
	var fields []formField
	reader := multipart.NewReader(bytes.NewReader(data), boundary)
	for {
		part, err := reader.NextRawPart()
		if errors.Is(err, io.EOF) {
			return fields, nil
		}
		if err != nil {
			return nil, engine.TypeError("The form cannot be read: %s", err)
		}
		if len(fields) == maxFields {
			return nil, errFields()
		}
		value, err := io.ReadAll(part)
		if err != nil {
			return nil, engine.TypeError("The form cannot be read: %s", err)
		}
		if part.FormName() == "" {
			return nil, engine.TypeError("A part of the form has no name.")
		}
		f := formField{name: unescapeName(part.FormName()), value: string(value)}
		_, parameters, _ := mime.ParseMediaType(part.Header.Get("Content-Disposition")) // FormName has validated the header
		if f.filename, f.file = parameters["filename"]; f.file {
			f.filename = unescapeName(f.filename)
			f.contentType = cmp.Or(part.Header.Get("Content-Type"), "text/plain")
		} else {
			f.value = decodeUTF8(value)
		}
		fields = append(fields, f)
	}
}

// unescapeName reverses the escaping of newlines and quotes in multipart names. Other percent signs
// are literal.
func unescapeName(name string) string {
	return strings.NewReplacer("%0D", "\r", "%0A", "\n", "%22", `"`).Replace(name)
}
