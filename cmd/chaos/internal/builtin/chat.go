package builtin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/internal/feeds"
	"github.com/holdfast-dev/holdfast/transport/client"
)

const rooms = 2

// Operations of the chat workload.
const (
	opJoin       = "join"                // a failed attempt to connect
	opNewSession = "begin a new session" // the session was not resumed; Op.Start is when it was last known to be connected
	opSend       = "send"                // a sent message; it is Done once the sender has received it back
	opReceived   = "received"            // all messages that a member received, recorded at the end
	opGap        = "gap"                 // a channel has reported a gap; Op.Start is as for opNewSession
	opInvalid    = "invalid"             // a channel has delivered what Op.Cause describes
)

// chatWorkload checks that resumable WebSocket sessions deliver messages exactly once and in order,
// even if their node fails.
type chatWorkload struct {
	rooms int
	// channels makes every second member connect to an object of its own, which subscribes it to the channel of
	// one further room. That room also publishes a state.
	channels bool
}

func (chatWorkload) Name() string { return "chat" }

// Guarantee implements workload.GuaranteeDescriber.
func (chatWorkload) Guarantee() string {
	return "Every member receives every message exactly once and in the same order, across reconnects, also through a channel."
}

func (w chatWorkload) Run(ctx context.Context, c *workload.Client) {
	room, object, path, err := w.assign(ctx, c)
	if err != nil {
		return
	}
	m := &chatMember{client: c, room: room, sections: [][]string{nil}, node: c.Endpoint().Node}
	if m.socket, err = c.Connect(object, path, m.observe); err != nil {
		return
	}
	for m.send(ctx) && c.Pace(ctx) {
	}
	_ = m.socket.Close(ctx) // unconfirmed messages have been recorded as unknown
	received, err := json.Marshal(m.sections)
	if err == nil && len(slices.Concat(m.sections...)) > 0 {
		c.Record(workload.Op{Object: room, Socket: true, Request: opReceived, Outcome: workload.Done, Response: string(received)})
	}
}

// assign returns a member's room, and the object and path to which it connects.
func (w chatWorkload) assign(ctx context.Context, c *workload.Client) (room, object, path string, err error) {
	number := c.Number()
	if w.channels && number%2 == 1 {
		if room, err = c.Object(ctx, feeds.ClassName, 0); err == nil {
			object, err = c.Object(ctx, feeds.ClassName, number)
		}
		return room, object, "?watch&id=" + strings.TrimPrefix(room, feeds.ClassName+"/"), err
	}
	if w.channels {
		number /= 2
	}
	room, err = c.Object(ctx, "ChatRoom", number%w.rooms)
	return room, room, "", err
}

// Read does nothing: the history has all received messages.
func (chatWorkload) Read(context.Context, *workload.Client) error { return nil }

// chatMember is the state of one client across reconnects.
type chatMember struct {
	client *workload.Client
	socket *client.Socket
	room   string
	sent   int
	// sections holds one list of received messages per session. Messages may be missed between
	// sessions, but not within one.
	sections [][]string
	lastSeen time.Duration // start of the last confirmed send of this session, or 0

	mu     sync.Mutex // guards the following fields
	node   string     // of the last connection or attempt
	open   bool
	cause  string // why the last connection ended
	closed bool   // a Close frame has ended the session
}

// observe follows the socket's status, and records failed attempts to connect.
func (m *chatMember) observe(node string, s client.Status) {
	m.mu.Lock()
	wasOpen := m.open
	m.node, m.open = cmp.Or(node, m.node), s.State == client.Open
	if wasOpen && !m.open {
		m.cause = m.client.Cause(s.Err)
		m.closed = m.closed || websocket.IsUnexpectedCloseError(s.Err, websocket.CloseAbnormalClosure, websocket.CloseServiceRestart)
	}
	m.mu.Unlock()
	if errors.Is(s.Err, client.ErrChannelProtocol) {
		m.recordInvalid(s.Err.Error())
	}
	if !wasOpen && s.Err != nil && s.State != client.Closed {
		cause := m.client.Cause(s.Err)
		m.client.Record(workload.Op{Object: m.room, Node: node, Socket: true, Request: opJoin, Outcome: workload.Rejected, Cause: cause})
	}
}

func (m *chatMember) recordInvalid(what string) {
	m.client.Record(workload.Op{Object: m.room, Socket: true, Request: opInvalid, Outcome: workload.Done, Cause: what})
}

// receive returns the next message or publication. It checks the states and records the gaps before it.
func (m *chatMember) receive(ctx context.Context) (actor.Message, error) {
	for {
		e, err := m.socket.ReceiveEvent(ctx)
		switch {
		case err != nil, e.Kind == client.EventMessage, e.Kind == client.EventPublication:
			return e.Message, err
		case e.Kind == client.EventGap:
			m.client.Record(workload.Op{Object: m.room, Socket: true, Request: opGap, Start: m.lastSeen, Outcome: workload.Done})
			m.sections = append(m.sections, nil)
		case e.Kind == client.EventState:
			if _, ok := feeds.TickOf(e.Message.Data); !ok {
				m.recordInvalid(fmt.Sprintf("a state that was never published: %.80s", e.Message.Data))
			}
		}
	}
}

// send sends a chat message, and then reads from the socket until the room broadcasts it back. It
// sends nothing while the socket is connecting, and reports false if it is closed for good.
func (m *chatMember) send(ctx context.Context) bool {
	if state := m.socket.Status().State; state == client.Connecting || state == client.Reconnecting {
		return true
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), m.client.Timeout())
	defer cancel()
	m.sent++
	text := fmt.Sprintf("%d-%d", m.client.Number(), m.sent)
	o := workload.Op{Object: m.room, Socket: true, Request: opSend, Body: text, Start: m.client.Now(), Outcome: workload.Unknown}
	data := fmt.Appendf(nil, `{"type":"chat","username":"%d","text":%q}`, m.client.Number(), text)
	err := m.socket.Send(ctx, actor.Message{Kind: actor.Text, Data: data})
	for err == nil && o.Outcome != workload.Done {
		var received actor.Message
		var message struct{ Type, Text string }
		if received, err = m.receive(ctx); err != nil || json.Unmarshal(received.Data, &message) != nil || message.Type != "chat" {
			continue
		}
		last := &m.sections[len(m.sections)-1]
		if *last = append(*last, message.Text); message.Text == text {
			o.Outcome, m.lastSeen = workload.Done, o.Start
		}
	}
	_, reset := errors.AsType[*client.ResetError](err)
	final, _ := errors.AsType[*client.CloseError](err)
	m.mu.Lock()
	cause, closed := m.cause, m.closed
	o.Node, m.closed = m.node, m.closed && !reset
	m.mu.Unlock()
	switch {
	case reset:
		if o.Cause = cause; m.lastSeen > 0 && !closed {
			m.client.Record(workload.Op{
				Object: m.room, Node: o.Node, Socket: true, Request: opNewSession, Start: m.lastSeen, Outcome: workload.Done,
			})
		}
		m.sections, m.lastSeen = append(m.sections, nil), 0
	case final != nil:
		o.Cause = fmt.Sprint("closed with ", cmp.Or(final.Code, final.Status))
	case err != nil:
		o.Cause = m.client.Cause(err)
	}
	m.client.Record(o)
	return final == nil
}

func (chatWorkload) Check(recorded []workload.Op) (found []workload.Anomaly) {
	objects, opsOf := byObject(recorded)
	for _, object := range objects {
		sent := make(map[string]int)
		var sections [][]string
		for _, o := range opsOf[object] {
			switch o.Request {
			case opSend:
				sent[o.Body] = o.Number
			case opNewSession:
				if resumable(opsOf[object], o) {
					text := fmt.Sprintf("a member that was disconnected for at most %v could not resume its session",
						(o.End - o.Start).Round(time.Millisecond))
					found = append(found, workload.Anomaly{Object: object, Text: text, Ops: []int{o.Number}})
				}
			case opGap:
				if o.Start > 0 && resumable(opsOf[object], o) {
					found = append(found, workload.Anomaly{Object: object, Text: "a member got a gap within the history", Ops: []int{o.Number}})
				}
			case opInvalid:
				found = append(found, workload.Anomaly{Object: object, Text: o.Cause, Ops: []int{o.Number}})
			case opReceived:
				var received [][]string
				_ = json.Unmarshal([]byte(o.Response), &received) // encoded by Run
				sections = append(sections, received...)
			}
		}
		for _, text := range checkOrder(sections) {
			a := workload.Anomaly{Object: object, Text: text.what}
			for _, message := range text.messages {
				a.Ops = append(a.Ops, sent[message])
			}
			found = append(found, a)
		}
	}
	return found
}

// SessionResets counts the times that a chat client began a new session, for whatever reason.
func SessionResets(history []workload.Op) (resets int) {
	for _, o := range history {
		if o.Socket && o.Request == opReceived {
			var sections [][]string
			_ = json.Unmarshal([]byte(o.Response), &sections) // encoded by Run
			resets += len(sections) - 1
		} else if o.Socket && o.Request == opGap { // begins a section within a session
			resets--
		}
	}
	return max(resets, 0)
}

// resumable reports whether a client was disconnected so briefly that its session must have
// survived. A session expires after 30 s, or earlier if the frames that it missed use too much
// memory. The thresholds below leave a safety margin.
func resumable(room []workload.Op, away workload.Op) bool {
	const mostTime, mostFrames = 20 * time.Second, 1000
	frames := 0
	for _, o := range room {
		if o.Request == opSend && o.End >= away.Start && o.Start <= away.End {
			frames++
		}
	}
	return away.End-away.Start < mostTime && frames < mostFrames
}

// orderViolation is a duplicate, gap or reordering of messages.
type orderViolation struct {
	what     string
	messages []string
}

// checkOrder checks that each session received a contiguous part of the same message sequence.
func checkOrder(sections [][]string) (found []orderViolation) {
	after, before := make(map[string]string), make(map[string]string)
	for _, s := range sections {
		seen := make(map[string]bool)
		for i, text := range s {
			if seen[text] {
				found = append(found, orderViolation{fmt.Sprintf("a member received %q twice", text), []string{text}})
			}
			seen[text] = true
			if i == 0 {
				continue
			}
			last := s[i-1]
			if other, ok := after[last]; ok && other != text {
				what := fmt.Sprintf("after %q one member received %q and another %q", last, other, text)
				found = append(found, orderViolation{what, []string{last, other, text}})
			} else if other, ok := before[text]; ok && other != last {
				what := fmt.Sprintf("before %q one member received %q and another %q", text, other, last)
				found = append(found, orderViolation{what, []string{text, other, last}})
			}
			after[last], before[text] = text, last
		}
	}
	return found
}
