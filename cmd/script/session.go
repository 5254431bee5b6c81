package script

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
)

// A listener asks one node, and objects are on all. So the nodes send what they hear to an object, the
// session, and the node that was asked reads it there. It keeps nothing on a disk: who loses a few entries can live
// with it.

const (
	// sessionClass is out of reach for clients and projects, as deployment.BundleClassName is.
	sessionClass = "js/log-session"
	// maxSession is how many entries a session has until they are read. The oldest go first.
	maxSession = 10_000
	// listenFor is how long a listener counts who does not ask any more.
	listenFor = time.Minute
	// sendEvery is how often a node sends what it has heard.
	sendEvery = 200 * time.Millisecond

	listenerPrefix = "log/" // of documents
)

// session is an object. Entries have numbers from 0 on.
type session struct {
	entries []entry
	gone    int // that were thrown away
}

func newSessionClass() actor.Class {
	return actor.ClassOf(
		func(context.Context, *actor.State) (*session, error) { return new(session), nil },
		actor.Method("add", (*session).Add), actor.Method("read", (*session).Read),
	)
}

// Add takes what a node has heard.
func (s *session) Add(_ context.Context, heard []entry) (struct{}, error) {
	s.entries = append(s.entries, heard...)
	if more := len(s.entries) - maxSession; more > 0 {
		s.entries = slices.Delete(s.entries, 0, more)
		s.gone += more
	}
	return struct{}{}, nil
}

// heard is what a listener gets, and the number from which it is to ask next.
type heard struct {
	Entries []entry `json:"entries"`
	Next    int     `json:"next"`
}

// Read returns the entries from a number on. A listener that knows a number of an earlier life gets all.
func (s *session) Read(_ context.Context, from int) (heard, error) {
	first := from - s.gone
	if first < 0 || first > len(s.entries) {
		first = 0
	}
	const most = 1000 // at a time
	entries := s.entries[first:min(len(s.entries), first+most)]
	return heard{Entries: append([]entry{}, entries...), Next: s.gone + first + len(entries)}, nil
}

// listeners returns those of the documents that still count.
func listeners(documents map[string]holdfast.Metadata) map[string]listener {
	all := make(map[string]listener)
	for name, document := range documents {
		var l listener
		if id, ok := strings.CutPrefix(name, listenerPrefix); ok && json.Unmarshal(document.Body, &l) == nil && time.Now().Before(l.Until) {
			all[id] = l
		}
	}
	return all
}

// sessions is a node's part in 'holdfast tail': it feeds all sessions, and serves those who listen here.
type sessions struct {
	site *site
	tap  *tap
}

// send sends what the node hears to the sessions, until ctx ends.
func (s sessions) send(ctx context.Context) {
	tick := time.NewTicker(sendEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		var sending sync.WaitGroup
		for id, entries := range s.tap.take() {
			for i := range entries {
				entries[i].Node = s.site.node.Name()
			}
			sending.Go(func() {
				for part := range slices.Chunk(entries, 50) { // an entry has 16 KiB at most
					if _, err := actor.Invoke[struct{}](ctx, s.site.node.Object(sessionClass, id), "add", part); err != nil {
						return // the next ones may arrive
					}
				}
			})
		}
		sending.Wait()
	}
}

// listen begins a session.
func (s sessions) listen(r *http.Request) (any, error) {
	query := r.URL.Query()
	l := listener{Project: r.PathValue("project"), Class: query.Get("class"), Object: query.Get("object")}
	if name := query.Get("name"); name != "" {
		object := s.site.node.Object(nodeName(l.Project, l.Class), name)
		if err := object.Err(); err != nil {
			return nil, refused(http.StatusNotFound, "no_object", "%v", err)
		}
		l.Object = object.ID().String()
	}
	documents, _ := s.site.node.Metadata()
	now := listeners(documents)
	for name, document := range documents { // those whose listeners have gone without a word
		if id, ok := strings.CutPrefix(name, listenerPrefix); ok && now[id] == (listener{}) {
			err := s.site.node.PutMetadata(r.Context(), name, document.Revision, nil)
			if err != nil && !errors.Is(err, holdfast.ErrMetadataConflict) {
				return nil, err
			}
		}
	}
	id := strconv.FormatInt(time.Now().UnixNano(), 36)
	return id, s.keepListening(r.Context(), id, l, 0)
}

func (s sessions) keepListening(ctx context.Context, id string, l listener, revision uint64) error {
	l.Until = time.Now().Add(listenFor)
	body, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return s.site.node.PutMetadata(ctx, listenerPrefix+id, revision, body)
}

// hearMore returns what the session has from a number on.
func (s sessions) hearMore(r *http.Request) (any, error) {
	id := r.PathValue("session")
	from, err := strconv.Atoi(r.URL.Query().Get("from"))
	if err != nil {
		return nil, refused(http.StatusBadRequest, "bad_number", "from is the number that the last answer has as next.")
	}
	documents, _ := s.site.node.Metadata()
	if l, ok := listeners(documents)[id]; ok && time.Until(l.Until) < listenFor/2 {
		err := s.keepListening(r.Context(), id, l, documents[listenerPrefix+id].Revision)
		if err != nil && !errors.Is(err, holdfast.ErrMetadataConflict) {
			return nil, err
		}
	}
	return actor.Invoke[heard](r.Context(), s.site.node.Object(sessionClass, id), "read", from)
}

// hangUp ends a session.
func (s sessions) hangUp(r *http.Request) (any, error) {
	name := listenerPrefix + r.PathValue("session")
	documents, _ := s.site.node.Metadata()
	return struct{}{}, s.site.node.PutMetadata(r.Context(), name, documents[name].Revision, nil)
}
