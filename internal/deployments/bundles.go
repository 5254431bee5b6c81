package deployments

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

// bundleClassName contains a slash, so neither a client's URL nor a project's binding can name the
// class.
const bundleClassName = "js/stored-bundle"

// PartBytes is the size of the parts in which a packed bundle is transferred.
const PartBytes = 512 << 10

const maxParts = bundle.MaxPackedBytes / PartBytes

// errNoBundle means that a bundle is missing or incomplete.
var errNoBundle = errors.New("bundle not found")

type bundlePart struct {
	Number int    `json:"number"` // index of this part, starting at 0
	Of     int    `json:"of"`     // number of parts
	Body   []byte `json:"body,omitempty"`
}

// TrialLoadReport says whether one node could load a version.
type TrialLoadReport struct {
	Node       string `json:"node"`
	Trial      int    `json:"trial"`
	Error      string `json:"error,omitempty"` // why the version does not load; empty on success
	Deployment int    `json:"deployment"`      // number of the deployment that the node runs; 0 if none
}

// newBundleClass returns the class whose objects each store one bundle and its trial reports. An
// object's name is the version ID.
func newBundleClass() actor.Class {
	class := actor.ClassOf(
		func(_ context.Context, state actor.State) (*bundleStorageObject, error) {
			return &bundleStorageObject{state.Storage(), state.Name()}, nil
		},
		actor.Method("put", (*bundleStorageObject).Put), actor.Method("get", (*bundleStorageObject).Get),
		actor.Method("pin", (*bundleStorageObject).Pin), actor.Method("delete", (*bundleStorageObject).Delete),
		actor.Method("exists", (*bundleStorageObject).Exists),
		actor.Method("report", (*bundleStorageObject).Report), actor.Method("reports", (*bundleStorageObject).Reports),
	)
	class.StorageBytes = -1 // bundles have their own size limit
	class.Protected = true  // a node cannot start a project whose bundle is missing or altered
	return class
}

type bundleStorageObject struct {
	storage actor.Storage
	id      string
}

const (
	reportPrefix = "report/"
	pinKey       = "pin" // the highest revision passed to Pin
)

func partKey(number int) string { return "part/" + strconv.Itoa(number) }

// Put stores one part of the bundle. If part 0 differs from the stored part 0 of an incomplete
// upload, Put discards that upload. Readers verify the hash, so they detect a mix of two uploads.
func (s *bundleStorageObject) Put(ctx context.Context, p bundlePart) (struct{}, error) {
	if p.Of < 1 || p.Of > maxParts || p.Number < 0 || p.Number >= p.Of || len(p.Body) > PartBytes {
		return struct{}{}, &actor.Error{
			Status: http.StatusBadRequest, Code: "bad_part",
			Message: fmt.Sprintf("The part number must be 0 to %d, and a part at most %d bytes.", maxParts-1, PartBytes),
		}
	}
	if s.verify(ctx) == nil {
		return struct{}{}, nil // the bundle is complete and may be in use, so ignore the repeated upload
	}
	had, _, err := s.storage.Get(ctx, partKey(p.Number))
	if err != nil {
		return struct{}{}, err
	}
	if p.Number == 0 && !bytes.Equal(had, p.Body) { // an identical part 0 is a retry and must not delete the other parts
		if err := s.storage.DeleteAll(ctx); err != nil {
			return struct{}{}, err
		}
	}
	// The last part makes the bundle visible to Get.
	if p.Number == p.Of-1 {
		if err := s.storage.Put(ctx, "parts", []byte(strconv.Itoa(p.Of))); err != nil {
			return struct{}{}, err
		}
	}
	return struct{}{}, s.storage.Put(ctx, partKey(p.Number), p.Body)
}

// Get returns a part of a completed upload.
func (s *bundleStorageObject) Get(ctx context.Context, number int) (bundlePart, error) {
	parts, ok, err := s.storage.Get(ctx, "parts")
	if err != nil {
		return bundlePart{}, err
	}
	body, found, err := s.storage.Get(ctx, partKey(number))
	if err != nil {
		return bundlePart{}, err
	}
	if !ok || !found {
		return bundlePart{}, &actor.Error{Status: http.StatusNotFound, Code: "no_bundle", Message: "Bundle not found."}
	}
	of, err := strconv.Atoi(string(parts))
	return bundlePart{Number: number, Of: of, Body: body}, err
}

// Exists reports whether an upload has been completed.
func (s *bundleStorageObject) Exists(ctx context.Context, _ struct{}) (bool, error) {
	_, ok, err := s.storage.Get(ctx, "parts")
	return ok, err
}

// projectRevision is the revision of the project's metadata that a caller has read.
type projectRevision struct {
	Revision uint64 `json:"revision"`
}

// Pin protects the bundle from deletion while the caller adds it to a project. base is the project
// revision that the caller is about to replace. Pin reports false if the bundle is missing or
// incomplete.
func (s *bundleStorageObject) Pin(ctx context.Context, base projectRevision) (bool, error) {
	if err := s.verify(ctx); errors.Is(err, errNoBundle) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	pinned, _, err := actor.Get[uint64](ctx, s.storage, pinKey)
	if err != nil {
		return false, err
	}
	return true, actor.Put(ctx, s.storage, pinKey, max(pinned, base.Revision))
}

// verify returns nil if the stored bundle is complete and has the right hash.
func (s *bundleStorageObject) verify(ctx context.Context) error {
	_, err := assemble(s.id, func(number int) (bundlePart, error) { return s.Get(ctx, number) })
	return err
}

// Delete removes the bundle and its reports. The caller passes a project revision that does not
// list the bundle. If the bundle was pinned at that revision or a later one, it may be in use, and
// Delete does nothing.
func (s *bundleStorageObject) Delete(ctx context.Context, seen projectRevision) (struct{}, error) {
	pinned, ok, err := actor.Get[uint64](ctx, s.storage, pinKey)
	if err != nil || ok && seen.Revision <= pinned {
		return struct{}{}, err
	}
	return struct{}{}, s.storage.DeleteAll(ctx)
}

// Report stores a node's trial report, replacing any earlier report from that node.
func (s *bundleStorageObject) Report(ctx context.Context, r TrialLoadReport) (struct{}, error) {
	return struct{}{}, actor.Put(ctx, s.storage, reportPrefix+r.Node, r)
}

// Reports returns the reports for a trial.
func (s *bundleStorageObject) Reports(ctx context.Context, trial int) ([]TrialLoadReport, error) {
	all, err := actor.List[TrialLoadReport](ctx, s.storage, actor.ListOptions{Prefix: reportPrefix})
	reports := []TrialLoadReport{}
	for _, r := range all {
		if r.Value.Trial == trial {
			reports = append(reports, r.Value)
		}
	}
	return reports, err
}

func pinBundle(ctx context.Context, object actor.Caller, id string, revision uint64) error {
	found, err := actor.Invoke[bool](ctx, object, "pin", projectRevision{revision})
	if err == nil && !found {
		return fmt.Errorf("deployment: version %s was deleted concurrently; deploy it again: %w", id, errNoBundle)
	}
	return err
}

// fetchBundle reads a bundle from its object and verifies its hash.
func fetchBundle(ctx context.Context, object actor.Caller, id string) (*bundle.Bundle, error) {
	return assemble(id, func(number int) (bundlePart, error) { return actor.Invoke[bundlePart](ctx, object, "get", number) })
}

func assemble(id string, get func(number int) (bundlePart, error)) (*bundle.Bundle, error) {
	var packed []byte
	for number, of := 0, 1; number < of; number++ {
		part, err := get(number)
		if methodErr, ok := errors.AsType[*actor.Error](err); ok && methodErr.Code == "no_bundle" {
			return nil, fmt.Errorf("deployment: version %s: %w", id, errNoBundle)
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
		return nil, fmt.Errorf("deployment: version %s: the stored bundle has hash %s: %w", id, hash, errors.Join(err, errNoBundle))
	}
	return b, nil
}
