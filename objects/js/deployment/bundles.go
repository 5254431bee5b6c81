package deployment

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// BundleClassName is the name by which nodes know the class of bundles. Neither a client nor
// a project can name it: it has a slash, and is no identifier of JavaScript.
const BundleClassName = "js/stored-bundle"

// PartBytes is how much of a packed bundle travels at a time.
const PartBytes = 512 << 10

// maxParts are those of the largest bundle.
const maxParts = bundle.MaxPackedBytes / PartBytes

// ErrNoBundle means that a bundle was not stored, or not to its end.
var ErrNoBundle = errors.New("the bundle is not there")

// Part is one of the parts of a packed bundle.
type Part struct {
	Number int    `json:"number"` // from 0
	Of     int    `json:"of"`     // how many there are
	Body   []byte `json:"body,omitempty"`
}

// Report is what a node says of a trial.
type Report struct {
	Node       string `json:"node"`
	Trial      int    `json:"trial"`
	Error      string `json:"error,omitempty"` // why it cannot run the version; "": it can
	Deployment int    `json:"deployment"`      // that it runs now; 0: none
}

// BundleClass returns the class of objects that keep one bundle each, by the version's ID, and
// what nodes have said of it.
func BundleClass() actor.Class {
	return actor.ClassOf(
		func(_ context.Context, state *actor.State) (*stored, error) {
			return &stored{state.Storage(), state.Name()}, nil
		},
		actor.Method("put", (*stored).Put), actor.Method("get", (*stored).Get),
		actor.Method("delete", (*stored).Delete), actor.Method("report", (*stored).Report), actor.Method("reports", (*stored).Reports),
	)
}

type stored struct {
	storage *actor.Storage
	id      string
}

const reportPrefix = "report/"

func partKey(number int) string { return "part/" + strconv.Itoa(number) }

// Put keeps a part. Another first one starts over: parts of two uploads are never mixed for long,
// and the reader compares the hash.
func (s *stored) Put(ctx context.Context, p Part) (struct{}, error) {
	if p.Of < 1 || p.Of > maxParts || p.Number < 0 || p.Number >= p.Of || len(p.Body) > PartBytes {
		return struct{}{}, &actor.Error{
			Status: http.StatusBadRequest, Code: "bad_part",
			Message: fmt.Sprintf("Want part 0 to %d, each of at most %d bytes.", maxParts-1, PartBytes),
		}
	}
	if _, err := assemble(s.id, func(number int) (Part, error) { return s.Get(ctx, number) }); err == nil {
		return struct{}{}, nil // a complete bundle may be deployed, so a repeated upload must not touch it
	}
	had, _, err := s.storage.Get(ctx, partKey(p.Number))
	if err != nil {
		return struct{}{}, err
	}
	if p.Number == 0 && !bytes.Equal(had, p.Body) { // one that was sent again may come after the others
		if err := s.storage.DeleteAll(ctx); err != nil {
			return struct{}{}, err
		}
	}
	// What Get needs for the first part is written with the last one.
	if p.Number == p.Of-1 {
		if err := s.storage.Put(ctx, "parts", []byte(strconv.Itoa(p.Of))); err != nil {
			return struct{}{}, err
		}
	}
	return struct{}{}, s.storage.Put(ctx, partKey(p.Number), p.Body)
}

// Get returns a part, once all are there.
func (s *stored) Get(ctx context.Context, number int) (Part, error) {
	parts, ok, err := s.storage.Get(ctx, "parts")
	if err != nil {
		return Part{}, err
	}
	body, found, err := s.storage.Get(ctx, partKey(number))
	if err != nil {
		return Part{}, err
	}
	if !ok || !found {
		return Part{}, &actor.Error{Status: http.StatusNotFound, Code: "no_bundle", Message: "The bundle is not there."}
	}
	of, err := strconv.Atoi(string(parts))
	return Part{Number: number, Of: of, Body: body}, err
}

// Delete throws the bundle away.
func (s *stored) Delete(ctx context.Context, _ struct{}) (struct{}, error) {
	return struct{}{}, s.storage.DeleteAll(ctx)
}

// Report keeps what a node says, in place of what it has said before.
func (s *stored) Report(ctx context.Context, r Report) (struct{}, error) {
	return struct{}{}, actor.Put(ctx, s.storage, reportPrefix+r.Node, r)
}

// Reports returns what nodes have said of a trial.
func (s *stored) Reports(ctx context.Context, trial int) ([]Report, error) {
	all, err := actor.List[Report](ctx, s.storage, actor.ListOptions{Prefix: reportPrefix})
	reports := []Report{}
	for _, r := range all {
		if r.Value.Trial == trial {
			reports = append(reports, r.Value)
		}
	}
	return reports, err
}

// Fetch reads a bundle from its object, and checks that it is the one.
func Fetch(ctx context.Context, object actor.Caller, id string) (*bundle.Bundle, error) {
	return assemble(id, func(number int) (Part, error) { return actor.Invoke[Part](ctx, object, "get", number) })
}

func assemble(id string, get func(number int) (Part, error)) (*bundle.Bundle, error) {
	var packed []byte
	for number, of := 0, 1; number < of; number++ {
		part, err := get(number)
		if told, ok := errors.AsType[*actor.Error](err); ok && told.Code == "no_bundle" {
			return nil, fmt.Errorf("deployment: version %s: %w", id, ErrNoBundle)
		}
		if err != nil {
			return nil, fmt.Errorf("deployment: read version %s: %w", id, err)
		}
		packed, of = append(packed, part.Body...), min(part.Of, maxParts)
	}
	b, err := bundle.Open(packed)
	if err != nil {
		return nil, fmt.Errorf("deployment: read version %s: %w", id, err)
	}
	if hash, err := b.Hash(); err != nil || hash != id {
		return nil, fmt.Errorf("deployment: version %s: what is stored is %s, %w", id, hash, errors.Join(err, ErrNoBundle))
	}
	return b, nil
}
