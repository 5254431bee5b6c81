package web

import (
	"bytes"
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"strings"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// maxForm bounds a body that is read as a form, in bytes.
const maxForm = 8 << 20

// maxFields bounds the fields of a form or a query, as package net/url does: two bytes of a client's make hundreds here.
const maxFields = 10_000

func errFields() error {
	return engine.RangeError("The form or query has more than %d fields.", maxFields)
}

// field is a field of a form. A file has a type.
type field struct {
	name, value, filename, kind string
	file                        bool
}

// parseBody returns the fields of a form, four items for each: name, value, file name, type. The last two are undefined if it is no file.
func (a *API) parseBody(_ engine.Value, args []engine.Value) (engine.Value, error) {
	data, _ := arg(args, 0).Data()
	fields, err := formOf(data, arg(args, 1).Text())
	if err != nil {
		return engine.Undefined(), err
	}
	var items []engine.Value
	for _, f := range fields {
		if f.file {
			items = append(items, a.vm.String(f.name), a.vm.Bytes([]byte(f.value)), a.vm.String(f.filename), a.vm.String(f.kind))
			continue
		}
		items = append(items, a.vm.String(f.name), a.vm.String(f.value), engine.Undefined(), engine.Undefined())
	}
	return a.vm.Array(items...), nil
}

func formOf(data []byte, contentType string) ([]field, error) {
	if len(data) > maxForm {
		return nil, engine.RangeError("The form has %d bytes, more than %d.", len(data), maxForm)
	}
	kind, parameters, err := mime.ParseMediaType(contentType)
	if err != nil {
		return nil, engine.TypeError("Content-Type %q cannot be read: %s", contentType, err)
	}
	switch kind {
	case "application/x-www-form-urlencoded":
		var fields []field
		list, err := parseForm(decodeUTF8(data))
		for i := 0; i < len(list); i += 2 {
			fields = append(fields, field{name: list[i], value: list[i+1]})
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

func multipartOf(data []byte, boundary string) ([]field, error) {
	if !bytes.Contains(data, []byte("--"+boundary)) {
		return nil, engine.TypeError("The form cannot be read: it does not contain its boundary.")
	}
	var fields []field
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
		f := field{name: unquoted(part.FormName()), value: string(value)}
		_, parameters, _ := mime.ParseMediaType(part.Header.Get("Content-Disposition")) // FormName has read it
		if f.filename, f.file = parameters["filename"]; f.file {
			f.filename = unquoted(f.filename)
			f.kind = part.Header.Get("Content-Type")
			if f.kind == "" {
				f.kind = "text/plain"
			}
		} else {
			f.value = decodeUTF8(value)
		}
		fields = append(fields, f)
	}
}

// unquoted undoes what forms do to names that would end their header: other escapes belong to the name.
func unquoted(name string) string {
	return strings.NewReplacer("%0D", "\r", "%0A", "\n", "%22", `"`).Replace(name)
}
