package objects

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// sessionTTL is the time from a session's last activity to its expiry, in milliseconds.
const sessionTTL = int64(24 * time.Hour / time.Millisecond)

// userSession stores sessions that expire 24 hours after they were created or last read.
//
//	POST   /session       {"userId":…,"data":…}  the new session
//	GET    /session/{id}  the session
//	DELETE /session/{id}  {"deleted":true}
//
// Storage: "session/<id>" holds the session as created, and "active/<id>" its last activity.
// Reading a session updates only "active/<id>". When the old deadline arrives, the alarm handler
// sees the newer activity and moves the deadline.
type userSession struct {
	storage   actor.Storage
	deadlines deadlineIndex
}

type session struct {
	ID           string  `json:"id"`
	UserID       rawJSON `json:"userId,omitempty"`
	Data         rawJSON `json:"data"`
	CreatedAt    int64   `json:"createdAt"`
	LastActivity int64   `json:"lastActivity"`
}

type sessionActivity struct {
	Last int64 `json:"last"`
	Due  int64 `json:"due"` // the time under which the session is listed in the deadline index
}

var errNoSession = &clientError{http.StatusNotFound, "Session not found"}

func newUserSession(_ context.Context, state actor.State) (http.Handler, error) {
	return &userSession{state.Storage(), deadlineIndex{state.Storage()}}, nil
}

// ServeHTTP implements http.Handler.
func (u *userSession) ServeHTTP(w http.ResponseWriter, r *http.Request) { respond(w, r, u.route) }

func (u *userSession) route(r *http.Request) (any, error) {
	path := r.URL.EscapedPath()
	id, named := pathParam(path, "/session/")
	switch {
	case r.Method == http.MethodPost && path == "/session":
		return u.create(r)
	case r.Method == http.MethodGet && named:
		return u.read(r.Context(), id)
	case r.Method == http.MethodDelete && named:
		return u.delete(r.Context(), id)
	}
	return nil, errNotFound
}

func (u *userSession) create(r *http.Request) (any, error) {
	in, err := readObject(r)
	if err != nil {
		return nil, err
	}
	in = withUser(r.Context(), in, "userId")
	s := session{ID: newUUID(), UserID: in.get("userId"), Data: in.get("data"), CreatedAt: now()}
	s.LastActivity = s.CreatedAt
	if !truthy(s.Data) {
		s.Data = rawJSON("{}")
	}
	ctx := r.Context()
	if err := actor.Put(ctx, u.storage, "session/"+s.ID, s); err != nil {
		return nil, limitAs(err, errInvalid)
	}
	if err := u.touch(ctx, s.ID, sessionActivity{s.LastActivity, s.LastActivity + sessionTTL}); err != nil {
		return nil, err
	}
	if err := u.deadlines.add(ctx, deadline{s.LastActivity + sessionTTL, s.ID}); err != nil {
		return nil, err
	}
	return s, u.deadlines.arm(ctx)
}

func (u *userSession) touch(ctx context.Context, id string, a sessionActivity) error {
	return actor.Put(ctx, u.storage, "active/"+id, a)
}

func (u *userSession) read(ctx context.Context, id string) (any, error) {
	a, err := u.find(ctx, id)
	if err != nil {
		return nil, err
	}
	s, _, err := actor.Get[session](ctx, u.storage, "session/"+id)
	if err != nil {
		return nil, err
	}
	a.Last = now()
	s.LastActivity = a.Last
	return s, u.touch(ctx, id, a)
}

func (u *userSession) delete(ctx context.Context, id string) (any, error) {
	a, err := u.find(ctx, id)
	if err != nil {
		return nil, err
	}
	if err := u.remove(ctx, deadline{a.Due, id}); err != nil {
		return nil, err
	}
	return struct {
		Deleted bool `json:"deleted"`
	}{true}, u.deadlines.arm(ctx)
}

// find returns the last activity of a session that has not expired. An authenticated client finds
// only its own sessions.
func (u *userSession) find(ctx context.Context, sessionID string) (sessionActivity, error) {
	a, ok, err := actor.Get[sessionActivity](ctx, u.storage, "active/"+sessionID)
	if err != nil {
		return a, limitAs(err, errNoSession)
	}
	if !ok || now() >= a.Last+sessionTTL {
		return a, errNoSession
	}
	id := actor.IdentityOf(ctx)
	if id.Anonymous() {
		return a, nil
	}
	s, _, err := actor.Get[session](ctx, u.storage, "session/"+sessionID)
	if user, _ := textOf(s.UserID); err == nil && user != id.Subject {
		err = errNoSession
	}
	return a, err
}

func (u *userSession) remove(ctx context.Context, due deadline) error {
	if _, err := u.storage.DeleteMany(ctx, []string{"session/" + due.name, "active/" + due.name}); err != nil {
		return err
	}
	return u.deadlines.remove(ctx, due)
}

// Alarm deletes expired sessions.
func (u *userSession) Alarm(ctx context.Context, _ actor.AlarmInfo) error {
	due, err := u.deadlines.first(ctx, maxDeadlinesPerRun)
	if err != nil {
		return err
	}
	for _, d := range due {
		if d.at > now() {
			break
		}
		if err := u.expire(ctx, d); err != nil {
			return err
		}
	}
	return u.deadlines.arm(ctx)
}

// expire deletes a session whose deadline has passed, or moves the deadline if the session was used
// in the meantime.
func (u *userSession) expire(ctx context.Context, due deadline) error {
	a, _, err := actor.Get[sessionActivity](ctx, u.storage, "active/"+due.name)
	if err != nil {
		return err
	}
	a.Due = a.Last + sessionTTL
	if a.Due <= due.at {
		return u.remove(ctx, due)
	}
	if err := u.deadlines.remove(ctx, due); err != nil {
		return err
	}
	if err := u.deadlines.add(ctx, deadline{a.Due, due.name}); err != nil {
		return err
	}
	return u.touch(ctx, due.name, a)
}

// pathParam returns the path segment that follows prefix.
func pathParam(path, prefix string) (string, bool) {
	rest, ok := strings.CutPrefix(path, prefix)
	item, _, _ := strings.Cut(rest, "/")
	return item, ok
}
