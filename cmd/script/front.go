package script

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/objects/js"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// front returns what answers a client's request: nil for one that is for an object of a
// class that is compiled in or has no Worker, and for all that no Worker wants.
func (s *site) front(r *http.Request) http.Handler {
	class := objectClass(r.URL.EscapedPath())
	if _, native := s.native[class]; native {
		return nil
	}
	if !s.awaitOpen(r.Context()) {
		return http.HandlerFunc(notOpen)
	}
	withheld := *s.withheld.Load() // before match: a project is shown before it leaves these
	now, length := s.match(r)
	switch {
	case class != "" && s.atDoor(class):
		return nil
	case slices.ContainsFunc(withheld, func(c claim) bool { return c.beats(r, length) }):
		return http.HandlerFunc(notOpen) // another project must not see it
	case length < 0:
		return nil
	}
	key := keyOf(r)
	if files := now.of(key).script.Files(r); files != nil {
		return files
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serveWorker(w, r, key) })
}

// atDoor reports whether a script without a Worker has a class of that name.
func (s *site) atDoor(class string) bool {
	return slices.ContainsFunc(*s.now.Load(), func(r running) bool {
		return !r.release.script.HasWorker() && slices.Contains(r.release.bundle.Classes(), class)
	})
}

// awaitOpen reports whether it is known what runs. It waits for that for a while.
func (s *site) awaitOpen(ctx context.Context) bool {
	select {
	case <-s.open:
		return true
	default:
	}
	patience := time.NewTimer(openWithin)
	defer patience.Stop()
	select {
	case <-s.open:
		return true
	case <-patience.C:
	case <-ctx.Done():
	}
	return false
}

// notOpen answers a request that did not run.
func notOpen(w http.ResponseWriter, _ *http.Request) {
	body, _ := json.Marshal(map[string]any{"error": map[string]string{ // strings always marshal
		"code": "starting", "message": "This node has not loaded the script yet. The request did not run: send it again.",
	}})
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Retry-After", "1")
	w.WriteHeader(http.StatusServiceUnavailable)
	_, _ = w.Write(append(body, '\n')) // the client has gone
}

// match returns the project whose Worker answers a request: the one with the longest route
// that fits, or one without routes if there is none. length is that of routes.match.
func (s *site) match(r *http.Request) (best running, length int) {
	length = -1
	for _, candidate := range *s.now.Load() {
		if n := candidate.release.routes.match(r); candidate.release.script.HasWorker() && n > length {
			best, length = candidate, n
		}
	}
	return best, length
}

// versionKey is the header by which a client gets the same version each time.
const versionKey = "Cloudflare-Workers-Version-Key"

// keyOf returns what decides which version answers a request, while there are two.
func keyOf(r *http.Request) []byte {
	if key := r.Header.Get(versionKey); key != "" {
		return []byte(key)
	}
	return binary.BigEndian.AppendUint64(nil, rand.Uint64())
}

func (s *site) serveWorker(w http.ResponseWriter, r *http.Request, key []byte) {
	for {
		now, length := s.match(r)
		if length < 0 { // it went just now
			notOpen(w, r)
			return
		}
		if now.of(key).serve(w, r, reach{s.node}) {
			return
		}
	}
}

// serve reports whether it has answered: a release that is closed does not.
func (r *release) serve(w http.ResponseWriter, request *http.Request, objects js.Objects) bool {
	r.calls.RLock()
	defer r.calls.RUnlock()
	if !r.closed {
		if err := r.script.ServeWorker(w, request, objects); err != nil {
			p := problem.Of(err)
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(p.Status)
			_, _ = w.Write(problem.Response{Error: problem.Detail{Code: p.Code, Message: p.Message}}.JSON())
		}
	}
	return !r.closed
}

// objectClass returns the class of an object's address, and "" for any other path.
func objectClass(path string) string {
	for _, prefix := range []string{"/objects/", "/ids/"} {
		if rest, ok := strings.CutPrefix(path, prefix); ok {
			class, _, _ := strings.Cut(rest, "/")
			return class
		}
	}
	return ""
}

// reach is how a Worker reaches the objects of its node's cluster.
type reach struct{ node *holdfast.Node }

// Object implements js.Objects.
func (o reach) Object(class, name, id string) (js.Object, error) {
	var object *holdfast.Object
	switch {
	case name != "":
		object = o.node.Object(class, name)
	case id != "":
		object = o.node.ObjectByID(class, id)
	default:
		object = o.node.NewObject(class)
	}
	if err := object.Err(); err != nil {
		return nil, err
	}
	return object, nil
}
