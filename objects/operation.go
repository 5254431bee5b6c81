package objects

import (
	"slices"
	"unicode/utf16"
)

// operation is an edit sent by a client: one splice of the text at a given version.
//
//	{"type":"insert","position":n,"content":"…","version":n}
//	{"type":"delete","position":n,"length":n,"version":n}
//	{"type":"replace","position":n,"length":n,"content":"…","version":n}
type operation struct {
	fields  jsonObject // as sent, including unknown fields
	version int
	splice  Splice
}

// parseOperation validates the fields of an operation. Ranges are checked by document.rebase.
func parseOperation(in jsonObject) (operation, error) {
	op := operation{fields: in}
	kind, _ := in.text("type")
	deletes, inserts := kind == "delete" || kind == "replace", kind == "insert" || kind == "replace"
	var ok [4]bool
	op.version, ok[0] = in.integer("version")
	op.splice.At, ok[1] = in.integer("position")
	ok[2], ok[3] = deletes || inserts, true
	if deletes {
		op.splice.Delete, ok[2] = in.integer("length")
	}
	if inserts {
		var content string
		content, ok[3] = in.text("content")
		op.splice.Insert = utf16.Encode([]rune(content))
	}
	if slices.Contains(ok[:], false) || op.version < 0 || op.splice.At < 0 || op.splice.Delete < 0 {
		return operation{}, errInvalid
	}
	return op, nil
}

// jsonSplice is the stored and the wire format of a Splice.
type jsonSplice struct {
	Position int    `json:"position"`
	Length   int    `json:"length"`
	Content  string `json:"content"`
}

func partsOf(e Edit) []jsonSplice {
	parts := make([]jsonSplice, len(e))
	for i, s := range e {
		parts[i] = jsonSplice{s.At, s.Delete, string(utf16.Decode(s.Insert))}
	}
	return parts
}

func editOf(parts []jsonSplice) Edit {
	e := make(Edit, len(parts))
	for i, p := range parts {
		e[i] = Splice{p.Position, p.Length, utf16.Encode([]rune(p.Content))}
	}
	return e
}

// withEdit returns the client's JSON, updated to describe the transformed edit e of text.
//
// An edit has several splices if it deletes around concurrently inserted text. It is then described
// twice: as one replacement, for clients that only apply operations, and as "parts", for clients
// that transform their own pending edits.
func (op operation) withEdit(e Edit, text []uint16) jsonObject {
	out := slices.Clone(op.fields)
	if len(e) == 1 {
		if e[0].At != op.splice.At {
			out.set("position", encode(e[0].At))
		}
		if e[0].Delete != op.splice.Delete {
			out.set("length", encode(e[0].Delete))
		}
		return out
	}
	start := e[0].At
	end := e[len(e)-1].At + e[len(e)-1].Delete
	inside := slices.Clone(e)
	for i := range inside {
		inside[i].At -= start
	}
	content := inside.Apply(slices.Clone(text[start:end]))
	out.set("type", encode("replace"))
	out.set("position", encode(start))
	out.set("length", encode(end-start))
	out.set("content", encode(string(utf16.Decode(content))))
	out.set("parts", encode(partsOf(e)))
	return out
}
