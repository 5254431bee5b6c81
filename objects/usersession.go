package objects

import (
	"cmp"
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
// Storage: "session/<id>" holds the session as created, and "active/<id>" its last activity. Each
// session has an alarm named after it. Reading a session updates only "active/<id>". When the alarm
// fires, expire sees the newer activity and sets it again.
type userSession struct {
	storage actor.Storage
}

// expire is the method of the named alarms that delete a session or a lock. Its argument is the alarm's name.
const expire actor.MethodRef[string, struct{}] = "expire"

type session struct {
	ID           string  `json:"id"`
	UserID       rawJSON `json:"userId,omitempty"`
	Data         rawJSON `json:"data"`
	CreatedAt    int64   `json:"createdAt"`
	LastActivity int64   `json:"lastActivity"`
}

var errNoSession = &clientError{http.StatusNotFound, "Session not found"}

func newUserSession(_ context.Context, state actor.State) (*userSession, error) {
	return &userSession{state.Storage()}, nil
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
	if err := u.expireAfter(ctx, s.ID, s.LastActivity); err != nil {
		_, deleteErr := u.storage.Delete(ctx, "session/"+s.ID)
		return nil, cmp.Or(deleteErr, limitAs(err, errInvalid))
	}
	return s, actor.Put(ctx, u.storage, "active/"+s.ID, s.LastActivity)
}

func (u *userSession) expireAfter(ctx context.Context, id string, lastActivity int64) error {
	return expire.Schedule(ctx, u.storage, id, time.UnixMilli(lastActivity+sessionTTL), id)
}

func (u *userSession) read(ctx context.Context, id string) (any, error) {
	s, err := u.find(ctx, id)
	if err != nil {
		return nil, err
	}
	s.LastActivity = now()
	return s, actor.Put(ctx, u.storage, "active/"+id, s.LastActivity)
}

func (u *userSession) delete(ctx context.Context, id string) (any, error) {
	if _, err := u.find(ctx, id); err != nil {
		return nil, err
	}
	return struct {
		Deleted bool `json:"deleted"`
	}{true}, u.remove(ctx, id)
}

// find returns a session that has not expired. An authenticated client finds only its own sessions.
func (u *userSession) find(ctx context.Context, sessionID string) (session, error) {
	last, ok, err := actor.Get[int64](ctx, u.storage, "active/"+sessionID)
	if err != nil {
		return session{}, limitAs(err, errNoSession)
	}
	if !ok || now() >= last+sessionTTL {
		return session{}, errNoSession
	}
	s, _, err := actor.Get[session](ctx, u.storage, "session/"+sessionID)
	id := actor.IdentityOf(ctx)
	if user, _ := textOf(s.UserID); err == nil && !id.Anonymous() && user != id.Subject {
		err = errNoSession
	}
	return s, err
}

func (u *userSession) remove(ctx context.Context, id string) error {
	if _, err := u.storage.DeleteMany(ctx, []string{"session/" + id, "active/" + id}); err != nil {
		return err
	}
	_, err := u.storage.Unschedule(ctx, id)
	return err
}

// expire deletes a session, unless it was used after its alarm was set.
func (u *userSession) expire(ctx context.Context, id string) (struct{}, error) {
	last, _, err := actor.Get[int64](ctx, u.storage, "active/"+id)
	switch {
	case err != nil:
	case now() < last+sessionTTL:
		err = u.expireAfter(ctx, id, last)
	default:
		err = u.remove(ctx, id)
	}
	return struct{}{}, err
}

// now returns the time in Unix milliseconds.
func now() int64 { return time.Now().UnixMilli() }

// pathParam returns the path segment that follows prefix.
func pathParam(path, prefix string) (string, bool) {
	rest, ok := strings.CutPrefix(path, prefix)
	item, _, _ := strings.Cut(rest, "/")
	return item, ok
}
