package objects

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"unicode/utf16"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	maxDocumentUnits   = 512 << 10 // maximum text length in UTF-16 code units; at most 1.5 MiB as UTF-8
	retainedOperations = 1000      // length of the edit history; older operations are deleted
	// The whole text is stored after this many operations or inserted code units. An activation
	// loads that checkpoint and replays the later operations.
	operationsPerCheckpoint = 100
	unitsPerCheckpoint      = 256 << 10
)

var errTooOld = &clientError{http.StatusBadRequest, "Operation is too old, reload the document"}

// document is a text and its recent edit history.
//
// Storage: "operation/<version, 16 digits>" holds the edit that produced a version. "text" holds
// the last checkpoint in UTF-8, and "text/version" its version.
type document struct {
	storage actor.Storage
	text    []uint16
	version int

	// The numbers of operations and of inserted code units since the last checkpoint.
	operations int
	units      int
}

// storedEdit is an entry of the edit history. Length is the length of the text before the edit.
type storedEdit struct {
	Length int          `json:"length"`
	Parts  []jsonSplice `json:"parts"`
}

func loadDocument(ctx context.Context, storage actor.Storage) (*document, error) {
	d := &document{storage: storage}
	text, _, err := storage.Get(ctx, "text")
	if err != nil {
		return nil, err
	}
	version, _, err := actor.Get[int](ctx, storage, "text/version")
	if err != nil {
		return nil, err
	}
	d.text, d.version = utf16.Encode([]rune(string(text))), version
	for r, err := range d.since(ctx, version) {
		if err != nil {
			return nil, err
		}
		d.advance(editOf(r.Value.Parts))
	}
	return d, nil
}

func (d *document) content() string { return string(utf16.Decode(d.text)) }

func operationKey(version int) string { return fmt.Sprintf("operation/%016d", version) }

// since returns the edits that came after a version.
func (d *document) since(ctx context.Context, version int) iter.Seq2[actor.TypedEntry[storedEdit], error] {
	return scan[storedEdit](ctx, d.storage, actor.ListOptions{Prefix: "operation/", Start: operationKey(version + 1)})
}

// apply transforms an operation to fit the current text and stores it as the next version. It
// returns the transformed operation. A rejected operation changes nothing.
func (d *document) apply(ctx context.Context, op clientEdit) (jsonObject, error) {
	e, err := d.rebase(ctx, op)
	if err != nil {
		return nil, err
	}
	if d.splitsSurrogatePair(e) || len(d.text)+e.Growth() > maxDocumentUnits {
		return nil, errInvalid
	}
	err = actor.Put(ctx, d.storage, operationKey(d.version+1), storedEdit{len(d.text), partsOf(e)})
	if err != nil {
		return nil, limitAs(err, errInvalid)
	}
	if d.version >= retainedOperations {
		if _, err := d.storage.Delete(ctx, operationKey(d.version+1-retainedOperations)); err != nil {
			return nil, err
		}
	}
	applied := op.withEdit(e, d.text)
	d.advance(e)
	return applied, d.maybeCheckpoint(ctx)
}

// rebase transforms an operation against all edits after its version.
func (d *document) rebase(ctx context.Context, op clientEdit) (Edit, error) {
	switch {
	case op.version > d.version:
		return nil, errInvalid
	case op.version < d.version-retainedOperations:
		return nil, errTooOld
	}
	e, length := Edit{op.splice}, -1 // length of the text at op.version
	for past, err := range d.since(ctx, op.version) {
		if err != nil {
			return nil, err
		}
		if length < 0 {
			length = past.Value.Length
			if op.splice.At+op.splice.Delete > length {
				return nil, errInvalid
			}
		}
		_, e = Transform(editOf(past.Value.Parts), e)
	}
	if length < 0 && op.splice.At+op.splice.Delete > len(d.text) {
		return nil, errInvalid
	}
	return e, nil
}

func (d *document) splitsSurrogatePair(e Edit) bool {
	inside := func(at int) bool {
		return at > 0 && at < len(d.text) && utf16.DecodeRune(rune(d.text[at-1]), rune(d.text[at])) != '\uFFFD'
	}
	for _, s := range e {
		if inside(s.At) || inside(s.At+s.Delete) {
			return true
		}
	}
	return false
}

// advance applies an edit in memory.
func (d *document) advance(e Edit) {
	d.text = e.Apply(d.text)
	d.version++
	d.operations++
	for _, s := range e {
		d.units += len(s.Insert)
	}
}

func (d *document) maybeCheckpoint(ctx context.Context) error {
	if d.operations < operationsPerCheckpoint && d.units < unitsPerCheckpoint {
		return nil
	}
	d.operations, d.units = 0, 0
	return errors.Join(
		d.storage.Put(ctx, "text", []byte(d.content())),
		actor.Put(ctx, d.storage, "text/version", d.version),
	)
}

// clientEdit is an edit sent by a client: one splice of the text at a given version.
//
//	{"type":"insert","position":n,"content":"…","version":n}
//	{"type":"delete","position":n,"length":n,"version":n}
//	{"type":"replace","position":n,"length":n,"content":"…","version":n}
type clientEdit struct {
	fields  jsonObject // as sent, including unknown fields
	version int
	splice  Splice
}

// parseOperation validates the fields of an operation. Ranges are checked by document.rebase.
func parseOperation(in jsonObject) (clientEdit, error) {
	op := clientEdit{fields: in}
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
		return clientEdit{}, errInvalid
	}
	return op, nil
}

// jsonSplice is a Splice in the JSON format that is stored and sent to clients.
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

// withEdit returns the client's JSON, updated to describe e, the transformed edit.
//
// An edit has several splices if it deletes around concurrently inserted text. The JSON describes
// such an edit in two ways. Simple clients use a single replacement. Clients that transform their
// own pending edits use the splices in "parts".
func (op clientEdit) withEdit(e Edit, text []uint16) jsonObject {
	// Other clients rely on "parts", so only the server may set it.
	out := slices.DeleteFunc(slices.Clone(op.fields), func(m jsonMember) bool { return m.name == "parts" })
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
