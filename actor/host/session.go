package host

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/internal/gateways"
	"github.com/holdfast-dev/holdfast/actor/internal/outbox"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// Limits on a session key. 128 random bits take 22 characters in base64, 32 in hexadecimal and 36
// as a UUID.
const (
	minSessionKey        = 22
	maxSessionKey        = 64
	minSessionCharacters = 8 // distinct characters
)

// Reserved subprotocols, which classes can neither see nor select. Sending the session key as a
// subprotocol keeps it out of access logs.
const (
	sessionProtocol        = "holdfast.session." // followed by the key
	PlainProtocol          = "holdfast.v1"       // selected if the class selects none, because browsers require a selection
	SequencedProtocol      = "holdfast.v2"       // like PlainProtocol, but both sides number their messages
	resumeProtocol         = "holdfast.resume"   // the handshake may resume a session, but not begin one
	reservedProtocolPrefix = "holdfast."
)

// HasSession reports whether a request has a session key. It returns ErrSession for an invalid one.
func HasSession(r *http.Request) (bool, error) {
	key, _, err := sessionKey(r)
	return key != "", err
}

// SessionHint returns a number that is the same for handshakes with the same session key and path, or 0
// if a request has no valid key.
func SessionHint(r *http.Request) uint64 {
	key, _, _ := sessionKey(r)
	if key == "" {
		return 0
	}
	session := hashSession(key, r.URL.EscapedPath(), actor.Identity{})
	return binary.BigEndian.Uint64(session[:])
}

// OffersPlainProtocol reports whether the client offers PlainProtocol.
func OffersPlainProtocol(r *http.Request) bool { return slices.Contains(offers(r), PlainProtocol) }

// OffersSequencedProtocol reports whether the client offers SequencedProtocol.
func OffersSequencedProtocol(r *http.Request) bool {
	return slices.Contains(offers(r), SequencedProtocol)
}

// sessionOf returns the session of an upgrade request. It also returns the request with the session
// key and reserved subprotocols removed.
func sessionOf(r *http.Request, socket actor.SocketID, id actor.Identity) (record.Session, *http.Request, error) {
	if socket == (actor.SocketID{}) {
		return record.Session{}, r, nil
	}
	key, query, err := sessionKey(r)
	if err != nil {
		return record.Session{}, r, err
	}
	plain := withoutReservedProtocols(r)
	if key == "" {
		return record.Session{}, plain, nil
	}
	u := *r.URL
	u.RawQuery = query
	without := new(http.Request)
	*without = *plain
	without.URL = &u
	return hashSession(key, r.URL.EscapedPath(), id), without, nil
}

// hashSession derives the stored session ID. A client can resume only with the same key, path and
// identity. Neither a key nor an escaped path contains a space.
func hashSession(key, path string, id actor.Identity) record.Session {
	text := key + " " + path
	if !id.Anonymous() {
		text += " " + id.Key()
	}
	return sha256.Sum256([]byte(text))
}

// sessionKey extracts the key from the query or the subprotocols, and returns the remaining query.
// The client must offer another subprotocol besides the key. The server never selects the key, and
// browsers fail the handshake if no subprotocol is selected.
func sessionKey(r *http.Request) (key, query string, err error) {
	keys, query := splitSession(r.URL.RawQuery)
	all := offers(r)
	for _, offer := range all {
		if offered, ok := strings.CutPrefix(offer, sessionProtocol); ok {
			if len(all) == 1 {
				return "", query, actor.ErrSession
			}
			keys = append(keys, offered)
		}
	}
	switch {
	case len(keys) == 0:
		return "", query, nil
	case len(keys) > 1 || !validSession(keys[0]):
		return "", query, actor.ErrSession
	}
	return keys[0], query, nil
}

// splitSession removes session keys from a query, preserving the escaping of the rest.
func splitSession(query string) (keys []string, rest string) {
	if !strings.Contains(query, actor.SessionParameter) {
		return nil, query
	}
	var others []string
	for pair := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(pair, "=")
		if plain, err := url.QueryUnescape(name); err != nil || plain != actor.SessionParameter {
			others = append(others, pair)
			continue
		}
		keys = append(keys, value)
	}
	return keys, strings.Join(others, "&")
}

func offers(r *http.Request) (all []string) {
	for _, list := range r.Header.Values("Sec-Websocket-Protocol") {
		for offer := range strings.SplitSeq(list, ",") {
			if offer = strings.TrimSpace(offer); offer != "" {
				all = append(all, offer)
			}
		}
	}
	return all
}

func withoutReservedProtocols(r *http.Request) *http.Request {
	all := offers(r)
	isOwn := func(offer string) bool { return strings.HasPrefix(offer, reservedProtocolPrefix) }
	if !slices.ContainsFunc(all, isOwn) {
		return r
	}
	without := new(http.Request)
	*without = *r
	without.Header = maps.Clone(r.Header)
	without.Header.Del("Sec-Websocket-Protocol")
	if others := slices.DeleteFunc(all, isOwn); len(others) > 0 {
		without.Header.Set("Sec-Websocket-Protocol", strings.Join(others, ", "))
	}
	return without
}

// validSession checks a key's length and alphabet, and rejects obviously non-random keys.
func validSession(key string) bool {
	var different []rune
	for _, c := range key {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '-' && c != '_' {
			return false
		}
		if !slices.Contains(different, c) {
			different = append(different, c)
		}
	}
	return len(key) >= minSessionKey && len(key) <= maxSessionKey && len(different) >= minSessionCharacters
}

// beginSessionLocked assigns a session to s. If another socket has that session, it loses it. The
// caller has checked that the batch has room for these changes.
func (s *Socket) beginSessionLocked(session record.Session) {
	act := s.act
	if last := act.sockets.bySession[session]; last != nil {
		act.writes.ChangeSocket(act.sockets.rebind(last, record.Session{}, last.conn, last.number))
	}
	act.writes.ChangeSocket(act.sockets.rebind(s, session, s.conn, s.number))
}

// A resume waits up to replayWait for room in the outbox, and checks every replayPoll.
const (
	replayWait = 10 * time.Second
	replayPoll = 100 * time.Millisecond
)

// resume handles a socket request that names an existing session. The socket continues on the new
// connection with its ID, tags, attachment and subprotocol, and the class only gets SocketResume.
// Retained
// frames that the client may have missed are replayed in order.
//
// It reports false if the request must start a new session instead, for example because the replay
// does not fit or the client no longer offers the subprotocol.
func (w *responseWriter) resume(r *http.Request) bool {
	if w.session == (record.Session{}) {
		return false
	}
	for waited := time.Duration(0); ; waited += replayPoll {
		resumed, again := w.tryResume(r)
		if resumed != nil {
			resumed.notify(w.ctx, true)
		}
		if !again || waited >= replayWait {
			return resumed != nil
		}
		ev, err := w.act.yield(w.ctx, eventYielded)
		if err == nil {
			retry.Sleep(w.ctx, replayPoll)
			err = ev.reacquire()
		}
		if err != nil {
			return true // the activation has ended and has failed the request
		}
	}
}

// refuseNewSession responds to a handshake that has offered resumeProtocol and could not resume.
func (w *responseWriter) refuseNewSession() {
	w.MarkProblem("no_session")
	w.WriteHeader(http.StatusGone)
	w.finish()
}

// tryResume is one attempt of resume. retry reports that the outbox has no room for the replay yet.
func (w *responseWriter) tryResume(r *http.Request) (resumed *Socket, retry bool) {
	act := w.act
	act.mu.Lock()
	defer act.flushAndUnlock()
	s := act.sockets.bySession[w.session]
	if s == nil || act.lifecycle.ended() || act.host.gateways.Get(w.upgrade.Gateway()) == nil || !offered(r, s.protocol) {
		return nil, false
	}
	old := s.conn
	if record.Sequenced(old) != record.Sequenced(w.upgrade) { // their message numbers are unrelated
		return nil, false
	}
	missed := s.missed(act.writes.Frames.Unacknowledged(s.conn.Gateway()))
	if act.host.fault.Has(fault.NoReplay) {
		missed = nil
	}
	if s.superseded >= maxSuperseded || !act.hasRoomLocked(resumeBytes(missed)+len(record.AppendSubscriptions(nil, s.subscriptions...))) {
		return nil, false
	}
	if !act.writes.Frames.HasRoom(missed) {
		return nil, true
	}
	s.supersedeLocked(w.upgrade)
	s.connection = connectionOpen
	s.setSuspectedLocked(false)
	s.setIdentityLocked(w.ev.identity)
	s.sendOpenLocked(w.ev)
	for _, f := range missed {
		replay := record.Frame{Kind: record.FrameMessage, Socket: s.conn, Message: f.Message, Data: f.Data}
		if record.Sequenced(s.conn) && !act.host.fault.Has(fault.RenumberReplay) {
			replay.Origin = f.FirstNumber()
		}
		act.sendFrameLocked(w.ev, s.conn.Gateway(), replay)
	}
	act.releaseGatewayLocked(old.Gateway())
	w.acceptLocked(s.protocol, "resumed")
	act.host.events.Resumed(act.class.Name)
	return s, false
}

// sendOpenLocked tells the gateway that the socket has accepted its current connection.
func (s *Socket) sendOpenLocked(ev *event) {
	f := record.Frame{Kind: record.FrameOpen, Socket: s.conn, Tags: s.tags, Protocol: s.protocol, Auto: s.act.writes.AutoReply()}
	if f.Data = record.AppendSubscriptions(nil, s.subscriptions...); s.session != (record.Session{}) {
		f.Window = s.act.class.ResumeWindow
	}
	if record.Sequenced(s.conn) {
		sum := sha256.Sum256(append(s.id[:], s.session[:]...)) // the ID itself would reveal how many sockets a node has had
		f.Session = binary.BigEndian.Uint64(sum[:])
	}
	s.act.sendFrameLocked(ev, s.conn.Gateway(), f)
}

// missed returns the socket's messages among the unacknowledged frames. It skips any frames that
// precede the socket's FrameOpen. Recent acknowledgements are not durable, so after a failover the
// result may include messages that were already delivered.
func (s *Socket) missed(kept []*record.Frame) (missed []*record.Frame) {
	for _, f := range kept {
		switch {
		case f.Kind == record.FrameOpen && f.Socket == s.conn:
			missed = nil
		case f.Kind == record.FrameMessage && reaches(f, s):
			missed = append(missed, f)
		}
	}
	return missed
}

func reaches(f *record.Frame, s *Socket) bool {
	if f.Socket != (actor.SocketID{}) {
		return f.Socket == s.conn
	}
	return (f.Tag == "" || slices.Contains(s.tags, f.Tag)) && !slices.Contains(f.Except, s.conn)
}

// resumeBytes returns an upper bound on the batch size of a resume.
func resumeBytes(missed []*record.Frame) int {
	const handshake = 4*record.SessionChangeBytes + record.MaxIdentityBytes + 2*(maxResumeFrame+outbox.MinRetainedBytes)
	growth := handshake
	for _, f := range missed {
		growth += len(f.Data) + record.FrameBytes(f) + outbox.MinRetainedBytes
	}
	return growth
}

// maxResumeFrame bounds the encoded size of the new connection's FrameOpen and of the old connection's record.
const maxResumeFrame = actor.MaxTags*actor.MaxTagBytes + actor.MaxProtocolBytes + 2*actor.MaxAutoReplyBytes + actor.MaxReasonBytes + 256

// When a client resumes its session, its old connection may still have unhandled messages in the
// mailbox or at the old gateway. That connection is superseded: it receives no more frames, but
// delivers messages until its gateway reports it closed. Events from the new connection are paused
// until then, which keeps the session's messages in order.
//
// A superseded connection needs a durable sequence number, like a socket, and is represented by a
// Socket that the class never sees. That Socket takes the ID of the replacing connection.
//
// A sequenced client resends every message that was not acknowledged, under its original number.
// The owner therefore does not wait for the old gateway. It handles the messages that it already
// has, and then passes the last number on to the next connection, which skips the duplicates.

const (
	// supersededProtocol marks the stored record. Classes cannot select this subprotocol.
	supersededProtocol = reservedProtocolPrefix + "superseded"
	maxSuperseded      = 64
	// supersedeRetry is the interval at which the old gateway is asked to close the connection.
	supersedeRetry = 250 * time.Millisecond
	// supersedeGrace is how long the next connection waits for an unreachable old gateway, which
	// may be reconnecting after a failover.
	supersedeGrace = 2 * time.Second
)

// supersedeLocked moves the socket to a new connection and starts draining the old one.
func (s *Socket) supersedeLocked(next actor.SocketID) {
	act := s.act
	old := &Socket{act: act, id: next, conn: s.conn, number: s.number, recorded: s.recorded, resumedAs: s}
	for ev := range act.gate.open.all() {
		if ev.source.socket == s { // a running message's sequence number belongs to the old connection
			ev.source.socket = old
		}
	}
	act.writes.ChangeSocket(act.sockets.rebind(s, s.session, next, 0))
	old.storeLocked(record.SocketChange{Op: record.SocketOpen, Socket: old.id, Protocol: supersededProtocol})
	old.storeLocked(record.SocketChange{Op: record.SocketSession, Socket: old.id, Conn: old.conn, Number: old.recorded})
	old.startDrainLocked()
}

// loadSupersededLocked restores superseded connections. The open sockets are already loaded.
func (act *activation) loadSupersededLocked(records []store.Socket) {
	for _, r := range slices.Backward(records) { // newest first, because each connection refers to its replacement
		if r.Protocol != supersededProtocol {
			continue
		}
		old := &Socket{act: act, id: r.Socket, conn: r.Conn, number: r.Number, resumedAs: &Socket{closed: true}}
		if next := act.sockets.byConn[old.id]; next != nil {
			old.resumedAs = next.visible()
		}
		old.startDrainLocked()
	}
}

// visible returns the Socket that the class sees. For a superseded connection, that is the resumed socket.
func (s *Socket) visible() *Socket {
	if s.resumedAs != nil {
		return s.resumedAs
	}
	return s
}

func (s *Socket) startDrainLocked() {
	s.resumedAs.superseded++
	s.act.sockets.index(s)
	s.act.gate.mailbox.pause(s.id)
	s.requestCloseLocked(0)
}

// finishDrainLocked removes a superseded connection and unpauses the connection that replaced it.
func (s *Socket) finishDrainLocked() {
	s.resumedAs.superseded--
	delete(s.act.sockets.byConn, s.conn)
	if next := s.act.sockets.byConn[s.id]; next != nil && record.Sequenced(s.conn) && !s.act.host.fault.Has(fault.ForgetSequence) {
		next.number = s.number
		next.storeLocked(record.SocketChange{Op: record.SocketMessage, Socket: next.id, Number: s.number})
	}
	s.act.gate.mailbox.unpause(s.id)
	s.removeLocked()
}

// requestCloseLocked asks the gateway to close a superseded connection, once the resume is durable. The
// request can be lost, so it is repeated. unreachable is how long the gateway has been disconnected.
func (s *Socket) requestCloseLocked(unreachable time.Duration) {
	act := s.act
	if s.closed || act.lifecycle.ended() {
		return
	}
	act.emitLocked(gatedOutput{ev: act.systemEvent(), send: func(err error) {
		if err == nil {
			s.requestClose(unreachable)
		}
	}})
}

func (s *Socket) requestClose(unreachable time.Duration) {
	act, host := s.act, s.act.host
	gateway := host.gateways.Get(s.conn.Gateway())
	_, buffers := gateway.(record.ReattachingGateway) // other gateways put every message straight into the mailbox
	if gateway != nil {
		gateway.Deliver(act.target.ID, record.SupersedeFrame(s.conn))
		unreachable = 0
	}
	switch {
	case record.Sequenced(s.conn):
		host.SocketClosed(act.target.ID, s.conn, gateways.LostClose(), nil)
	case buffers, gateway == nil && unreachable < supersedeGrace && !host.gateways.IsDead(s.conn.Gateway()):
		time.AfterFunc(supersedeRetry, func() {
			act.mu.Lock()
			defer act.flushAndUnlock()
			s.requestCloseLocked(unreachable + supersedeRetry)
		})
	case gateway == nil && host.work.isClosing(): // the gateway may be alive: leave it to the next owner
		_ = host.work.trySpawn(func() { act.end(actor.ErrClosing, nil) }) // if this fails, the host ends the activation
	default:
		host.SocketClosed(act.target.ID, s.conn, gateways.LostClose(), nil)
	}
}
