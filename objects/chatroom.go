package objects

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	maxMessages  = 1000
	messageTTL   = int64(7 * 24 * time.Hour / time.Millisecond)
	recentLength = 50 // messages returned by GET /messages
	joinLength   = 10 // messages sent to a new socket
	// maxPageBytes limits a GET /messages page, but a single larger message is still returned.
	// maxJoinBytes limits the history sent to a new socket. It is small because the frames that
	// carry the history are replicated and retained until the gateway has received them.
	maxPageBytes = 1 << 20
	maxJoinBytes = 64 << 10

	// A room with more than smallRoom sockets sends user_count at most once per countInterval.
	// Otherwise filling a room of 10,000 would take 50 million frames.
	smallRoom     = 100
	countInterval = time.Second
)

// chatRoom is a WebSocket chat room. It keeps its last 1,000 messages for up to 7 days.
//
//	GET  /messages  {"messages":[the last 50],"total":n}
//	POST /messages  {"username":…,"text":…}  {"success":true}
//
// A page cut short by the size limit has a cursor, "before":m. GET /messages?before=m returns the
// preceding page.
//
// A client sends messages of type chat, typing and ping. It receives history (the last 10 messages,
// up to 64 KiB), user_count, chat, typing and pong. In a room of more than 100 sockets, user_count
// is sent up to a second after a change, and then covers all changes so far.
//
// Storage: "message/<sequence number, 16 digits>" holds one message. The numbers have no gaps.
type chatRoom struct {
	state   actor.State
	storage actor.Storage
	first   int64 // sequence number of the oldest message
	next    int64 // sequence number of the next message

	countScheduled bool // a timer will broadcast the user count
}

// chatMessage is a message in the format used for both storage and broadcasts.
type chatMessage struct {
	ID        string  `json:"id"`
	Username  rawJSON `json:"username"`
	Text      rawJSON `json:"text"`
	Timestamp int64   `json:"timestamp"`
	Type      string  `json:"type"`
}

func newChatRoom(ctx context.Context, state actor.State) (http.Handler, error) {
	c := &chatRoom{state: state, storage: state.Storage(), first: 1, next: 1}
	oldest, err := c.storage.List(ctx, actor.ListOptions{Prefix: "message/", Limit: 1})
	if err != nil || len(oldest) == 0 {
		return c, err
	}
	newest, err := c.storage.List(ctx, actor.ListOptions{Prefix: "message/", Limit: 1, Reverse: true})
	if err != nil {
		return nil, err
	}
	if c.first, err = strconv.ParseInt(oldest[0].Key[len("message/"):], 10, 64); err != nil {
		return nil, err
	}
	c.next, err = strconv.ParseInt(newest[0].Key[len("message/"):], 10, 64)
	c.next++
	return c, err
}

func messageKey(number int64) string { return fmt.Sprintf("message/%016d", number) }

// ServeHTTP implements http.Handler.
func (c *chatRoom) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !isUpgrade(r) {
		respond(w, r, c.route)
	} else if err := c.join(w, r); err != nil {
		respondError(w, err)
	}
}

func (c *chatRoom) route(r *http.Request) (any, error) {
	if r.URL.EscapedPath() == "/messages" {
		switch r.Method {
		case http.MethodGet:
			return c.recent(r)
		case http.MethodPost:
			return c.post(r)
		}
	}
	return nil, errNotFound
}

func (c *chatRoom) recent(r *http.Request) (any, error) {
	before, older := c.next, r.URL.Query().Get("before")
	if older != "" {
		number, err := strconv.ParseInt(older, 10, 64)
		if err != nil || number < 1 {
			return nil, errInvalid
		}
		before = min(number, c.next)
	}
	messages, err := c.page(r.Context(), before, recentLength, maxPageBytes)
	page := struct {
		Messages []rawJSON `json:"messages"`
		Total    int64     `json:"total"`
		Before   int64     `json:"before,omitempty"`
	}{messages, c.next - c.first, 0}
	if oldest := before - int64(len(messages)); oldest > c.first && (older != "" || len(messages) < recentLength) {
		page.Before = oldest
	}
	return page, err
}

func (c *chatRoom) post(r *http.Request) (any, error) {
	in, err := readObject(r)
	if err != nil {
		return nil, err
	}
	rejection := &clientError{http.StatusBadRequest, "Username and text required"}
	return struct {
		Success bool `json:"success"`
	}{true}, c.publish(r.Context(), in, rejection)
}

// publish stores and broadcasts a message. If the message is too large or lacks a username or text,
// publish returns the error passed as rejection.
func (c *chatRoom) publish(ctx context.Context, in jsonObject, rejection *clientError) error {
	in = withUser(ctx, in, "username")
	username, named := in.text("username")
	text, written := in.text("text")
	if !named || !written || username == "" || text == "" {
		return rejection
	}
	m := chatMessage{newUUID(), in.get("username"), in.get("text"), now(), "chat"}
	if err := actor.Put(ctx, c.storage, messageKey(c.next), m); err != nil {
		return limitAs(err, rejection)
	}
	c.next++
	if c.next-c.first > maxMessages {
		if err := c.deleteOldest(ctx); err != nil {
			return err
		}
	}
	if c.next-c.first == 1 {
		if err := c.storage.SetAlarm(ctx, time.UnixMilli(m.Timestamp+messageTTL)); err != nil {
			return err
		}
	}
	return broadcast(ctx, c.state, m)
}

// page returns the newest messages whose sequence numbers are less than before, oldest first. It
// stops at limit messages or maxBytes bytes, but includes the newest message whatever its size.
func (c *chatRoom) page(ctx context.Context, before int64, limit, maxBytes int) ([]rawJSON, error) {
	messages, size := []rawJSON{}, 0
	for number := before - 1; number >= c.first && len(messages) < limit; number-- {
		m, _, err := actor.Get[rawJSON](ctx, c.storage, messageKey(number))
		if err != nil {
			return nil, err
		}
		if size += len(m); size > maxBytes && len(messages) > 0 {
			break
		}
		messages = append(messages, m)
	}
	slices.Reverse(messages)
	return messages, nil
}

func (c *chatRoom) deleteOldest(ctx context.Context) error {
	_, err := c.storage.Delete(ctx, messageKey(c.first))
	c.first++
	return err
}

func (c *chatRoom) join(w http.ResponseWriter, r *http.Request) error {
	socket, err := accept(c.state, w, r, actor.SocketOptions{})
	if err != nil {
		return err
	}
	ctx := r.Context()
	messages, err := c.page(ctx, c.next, joinLength, maxJoinBytes)
	if err != nil {
		return err
	}
	if len(messages) > 0 {
		err := send(ctx, socket, struct {
			Type     string    `json:"type"`
			Messages []rawJSON `json:"messages"`
		}{"history", messages})
		if err != nil {
			return err
		}
	}
	return c.userCountChanged(ctx)
}

func (c *chatRoom) userCountChanged(ctx context.Context) error {
	if c.countScheduled {
		return nil
	}
	sockets, err := c.state.Sockets(ctx, "")
	if err != nil {
		return err
	}
	if len(sockets) <= smallRoom {
		return c.broadcastUserCount(ctx, len(sockets))
	}
	_, err = c.state.AfterFunc(ctx, countInterval, func(ctx context.Context) error {
		c.countScheduled = false
		if sockets, err := c.state.Sockets(ctx, ""); err == nil {
			_ = c.broadcastUserCount(ctx, len(sockets)) // the next change corrects a count that is not sent
		}
		return nil
	})
	c.countScheduled = err == nil
	return err
}

func (c *chatRoom) broadcastUserCount(ctx context.Context, count int) error {
	return broadcast(ctx, c.state, struct {
		Type  string `json:"type"`
		Count int    `json:"count"`
	}{"user_count", count})
}

// SocketMessage implements actor.SocketMessageHandler.
func (c *chatRoom) SocketMessage(ctx context.Context, socket actor.Socket, message actor.Message) error {
	return sendError(ctx, socket, c.handle(ctx, socket, message))
}

func (c *chatRoom) handle(ctx context.Context, socket actor.Socket, message actor.Message) error {
	in, err := readMessage(message)
	if err != nil {
		return err
	}
	kind, _ := in.text("type")
	switch kind {
	case "chat":
		return c.publish(ctx, in, errFormat)
	case "typing":
		return broadcast(ctx, c.state, struct {
			Type     string  `json:"type"`
			Username rawJSON `json:"username,omitempty"`
			IsTyping rawJSON `json:"isTyping,omitempty"`
		}{"typing", withUser(ctx, in, "username").get("username"), in.get("isTyping")}, socket)
	case "ping":
		return send(ctx, socket, struct {
			Type      string `json:"type"`
			Timestamp int64  `json:"timestamp"`
		}{"pong", now()})
	}
	return nil
}

// SocketClose implements actor.SocketCloseHandler.
func (c *chatRoom) SocketClose(ctx context.Context, _ actor.Socket, _ actor.CloseInfo) error {
	return c.userCountChanged(ctx)
}

// Alarm deletes expired messages. A room with messages always has an alarm that fires by the time
// the oldest message expires.
func (c *chatRoom) Alarm(ctx context.Context, _ actor.AlarmInfo) error {
	for c.first < c.next {
		oldest, _, err := actor.Get[chatMessage](ctx, c.storage, messageKey(c.first))
		if err != nil {
			return err
		}
		if expires := oldest.Timestamp + messageTTL; now() < expires {
			return c.storage.SetAlarm(ctx, time.UnixMilli(expires))
		}
		if err := c.deleteOldest(ctx); err != nil {
			return err
		}
	}
	return nil
}
