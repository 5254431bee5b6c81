package objects

import (
	"bufio"
	"context"
	"fmt"
	"math"
	"net/http"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
)

// eventStore is an append-only event log with projections.
//
//	POST /events             {"eventType":…,"data":…,"expectedVersion":n}  {"eventId":…,"version":n,…}
//	GET  /events             ?from=version&to=version&type=…  {"events":[…],…}
//	GET  /projection/{name}  user_summary, order_totals or activity_log
//	POST /snapshot           {"projectionName":…}  {"snapshotCreated":true,"version":n}
//
// Storage: "event/<version, 16 digits>" holds one event. See projection for the other keys.
type eventStore struct {
	storage     actor.Storage
	projections []*projection
	version     int64 // version of the newest event
	updatedAt   int64 // time of the newest event, or of activation if there is none
}

// event is an entry of the log, in the JSON format that is stored and sent to clients.
type event struct {
	ID        string        `json:"id"`
	Type      rawJSON       `json:"type,omitempty"`
	Data      rawJSON       `json:"data,omitempty"`
	Version   int64         `json:"version"`
	Timestamp int64         `json:"timestamp"`
	Metadata  eventMetadata `json:"metadata"`
}

type eventMetadata struct {
	CorrelationID string  `json:"correlationId"`
	CausationID   *string `json:"causationId"`
	UserID        string  `json:"userId,omitempty"` // the authenticated client that appended the event
}

var (
	errConflict     = &clientError{http.StatusConflict, "Concurrency conflict"}
	errNoProjection = &clientError{http.StatusNotFound, "Projection not found"}
)

func newEventStore(ctx context.Context, state actor.State) (http.Handler, error) {
	s := &eventStore{storage: state.Storage(), updatedAt: now()}
	newest, err := actor.List[event](ctx, s.storage, actor.ListOptions{Prefix: "event/", Reverse: true, Limit: 1})
	if err != nil {
		return nil, err
	}
	if len(newest) > 0 {
		s.version, s.updatedAt = newest[0].Value.Version, newest[0].Value.Timestamp
	}
	s.projections, err = loadProjections(ctx, s.storage)
	return s, err
}

func eventsFrom(version int64) actor.ListOptions {
	return actor.ListOptions{Prefix: "event/", Start: eventKey(version)}
}

func eventKey(version int64) string { return fmt.Sprintf("event/%016d", version) }

// ServeHTTP implements http.Handler.
func (s *eventStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet && r.URL.EscapedPath() == "/events" {
		s.list(w, r)
		return
	}
	respond(w, r, s.route)
}

func (s *eventStore) route(r *http.Request) (any, error) {
	path := r.URL.EscapedPath()
	name, named := pathParam(path, "/projection/")
	switch {
	case r.Method == http.MethodPost && path == "/events":
		return s.append(r)
	case r.Method == http.MethodGet && named:
		return s.project(r.Context(), name)
	case r.Method == http.MethodPost && path == "/snapshot":
		return s.snapshot(r)
	}
	return nil, errNotFound
}

func (s *eventStore) append(r *http.Request) (any, error) {
	in, err := readObject(r)
	if err != nil {
		return nil, err
	}
	if expected := in.get("expectedVersion"); expected != nil && string(expected) != "null" {
		switch version, ok := numberOf(expected); {
		case !ok:
			return nil, errInvalid
		case version != float64(s.version):
			return nil, errConflict
		}
	}
	metadata := eventMetadata{CorrelationID: newUUID(), UserID: actor.IdentityOf(r.Context()).Subject}
	e := event{newUUID(), in.get("eventType"), in.get("data"), s.version + 1, now(), metadata}
	if err := s.commit(r.Context(), e); err != nil {
		return nil, err
	}
	return struct {
		EventID   string `json:"eventId"`
		Version   int64  `json:"version"`
		Timestamp int64  `json:"timestamp"`
	}{e.ID, e.Version, e.Timestamp}, nil
}

// commit stores an event and updates the projections, unless a projection rejects the event.
func (s *eventStore) commit(ctx context.Context, e event) error {
	f, err := parseEvent(e)
	if err != nil {
		return err
	}
	changes := make([]projectionRowChanges, len(s.projections))
	for i, p := range s.projections {
		if changes[i], err = p.reducer(ctx, p, f); err != nil {
			return err
		}
	}
	if err := actor.Put(ctx, s.storage, eventKey(e.Version), e); err != nil {
		return limitAs(err, errInvalid)
	}
	s.version, s.updatedAt = e.Version, e.Timestamp
	for i, p := range s.projections {
		p.apply(changes[i])
		if p.snapshotDue() {
			if err := p.save(ctx, e.Version); err != nil {
				return err
			}
		}
	}
	return nil
}

// list streams events, because the log may not fit in memory.
func (s *eventStore) list(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	current := s.version // exclude events appended while the response is being sent
	from, fromOK := parseInt(query.Get("from"), 0)
	to, toOK := parseInt(query.Get("to"), current)
	kind := query.Get("type")
	w.Header().Set("Content-Type", "application/json")
	out := bufio.NewWriterSize(w, 32<<10) // a bufio.Writer keeps its first error, so one check per event is enough
	count := 0
	separator := `{"events":[`
	for e, err := range scan[event](r.Context(), s.storage, eventsFrom(max(from, 1))) {
		if err != nil {
			panic(err) // abort the response, so that it cannot look complete
		}
		if !fromOK || !toOK || e.Value.Version > min(to, current) {
			break
		}
		if is, _ := textOf(e.Value.Type); kind != "" && is != kind {
			continue
		}
		_, _ = out.WriteString(separator)
		if _, err := out.Write(encode(e.Value)); err != nil {
			return
		}
		separator = ","
		count++
	}
	if count == 0 {
		_, _ = out.WriteString(separator)
	}
	_, _ = fmt.Fprintf(out, `],"totalEvents":%d,"currentVersion":%d}`, count, current)
	_ = out.Flush()
}

func (s *eventStore) find(name string) (*projection, error) {
	for _, p := range s.projections {
		if p.name == name {
			return p, nil
		}
	}
	return nil, errNoProjection
}

func (s *eventStore) project(ctx context.Context, name string) (any, error) {
	p, err := s.find(name)
	if err != nil {
		return nil, err
	}
	var data any = struct{}{}
	if s.version > 0 {
		all, err := p.all(ctx)
		if err != nil {
			return nil, err
		}
		data = p.render(all)
	}
	return struct {
		Projection       string `json:"projection"`
		Data             any    `json:"data"`
		LastEventVersion int64  `json:"lastEventVersion"`
		UpdatedAt        int64  `json:"updatedAt"`
	}{name, data, s.version, s.updatedAt}, nil
}

func (s *eventStore) snapshot(r *http.Request) (any, error) {
	in, err := readObject(r)
	if err != nil {
		return nil, err
	}
	name, _ := in.text("projectionName")
	p, err := s.find(name)
	if err != nil {
		return nil, err
	}
	return struct {
		SnapshotCreated bool  `json:"snapshotCreated"`
		Version         int64 `json:"version"`
	}{true, s.version}, p.save(r.Context(), s.version)
}

// parseInt parses a decimal prefix like JavaScript's parseInt. ok is false if s is not empty and
// does not start with a number.
func parseInt(s string, whenEmpty int64) (n int64, ok bool) {
	if s == "" {
		return whenEmpty, true
	}
	s = strings.TrimSpace(s)
	digits := strings.TrimPrefix(strings.TrimPrefix(s, "+"), "-")
	for i := 0; i < len(digits) && '0' <= digits[i] && digits[i] <= '9'; i++ {
		n, ok = min(n, math.MaxInt64/10-1)*10+int64(digits[i]-'0'), true
	}
	if strings.HasPrefix(s, "-") {
		n = -n
	}
	return n, ok
}
