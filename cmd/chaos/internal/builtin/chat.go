package builtin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

const rooms = 2

// Operations of the chat workload.
const (
	opJoin       = "join"                // a failed attempt to connect
	opNewSession = "begin a new session" // the session was not resumed; Op.Start is when it was last known to be connected
	opSend       = "send"                // a sent message; it is Done once the sender has received it back
	opReceived   = "received"            // all messages that a member received, recorded at the end
)

// chatWorkload checks that resumable WebSocket sessions deliver messages exactly once and in order,
// even if their node fails.
type chatWorkload struct{ rooms int }

func (chatWorkload) Name() string { return "chat" }

// Guarantee implements workload.GuaranteeDescriber.
func (chatWorkload) Guarantee() string {
	return "Every member receives every message exactly once and in the same order, across reconnects."
}

func (w chatWorkload) Run(ctx context.Context, c *workload.Client) {
	room, err := c.Object(ctx, "ChatRoom", c.Number()%w.rooms)
	if err != nil {
		return
	}
	m := &chatMember{client: c, room: room, session: fmt.Sprintf("chaos-%016x%016x", c.Random().Uint64(), c.Random().Uint64())}
	for {
		if err := m.connect(ctx); err != nil {
			c.NextEndpoint()
		}
		if !c.Pace(ctx) {
			break
		}
	}
	received, err := json.Marshal(m.sections)
	if err == nil && len(slices.Concat(m.sections...)) > 0 {
		c.Record(workload.Op{Object: room, Socket: true, Request: opReceived, Outcome: workload.Done, Response: string(received)})
	}
}

// Read does nothing: the history has all received messages.
func (chatWorkload) Read(context.Context, *workload.Client) error { return nil }

// chatMember is the state of one client across reconnects.
type chatMember struct {
	client  *workload.Client
	room    string
	session string
	sent    int
	// sections holds one list of received messages per session. Messages may be missed between
	// sessions, but not within one.
	sections  [][]string
	lastSeen  time.Duration // start of the last confirmed send; 0 if the session may have ended
	replaying bool          // the resumed session may still repeat messages
}

// connect opens a socket and sends messages until the socket fails or ctx ends.
func (m *chatMember) connect(ctx context.Context) error {
	url := "ws" + strings.TrimPrefix(m.client.Endpoint().URL, "http") + "/ids/" + m.room + "?" + actor.SessionParameter + "=" + m.session
	dialer := websocket.Dialer{HandshakeTimeout: m.client.Timeout()}
	started := m.client.Now()
	socket, response, err := dialer.DialContext(ctx, url, nil) //nolint:bodyclose // the library has closed it
	if err != nil {
		o := workload.Op{Object: m.room, Socket: true, Request: opJoin, Start: started, Outcome: workload.Rejected}
		o.Cause = loadclient.CauseOfDial(err)
		if response != nil {
			o.Cause = response.Status
		}
		if ctx.Err() == nil {
			m.client.Record(o)
		}
		return err
	}
	defer socket.Close() //nolint:errcheck // the socket is discarded
	m.replaying = response.Header.Get(actor.SessionHeader) == "resumed" && len(m.sections) > 0
	if !m.replaying {
		if m.lastSeen > 0 {
			m.client.Record(workload.Op{Object: m.room, Socket: true, Request: opNewSession, Start: m.lastSeen, Outcome: workload.Done})
		}
		m.lastSeen = 0
		m.sections = append(m.sections, nil)
	}
	for {
		if err := m.send(socket); err != nil {
			return err
		}
		if !m.client.Pace(ctx) {
			return nil
		}
	}
}

// send sends a chat message, and then reads from the socket until the room broadcasts it back.
func (m *chatMember) send(socket *websocket.Conn) error {
	m.sent++
	text := fmt.Sprintf("%d-%d", m.client.Number(), m.sent)
	o := workload.Op{Object: m.room, Socket: true, Request: opSend, Body: text, Start: m.client.Now(), Outcome: workload.Unknown}
	deadline := time.Now().Add(m.client.Timeout())
	err := errors.Join(socket.SetWriteDeadline(deadline), socket.SetReadDeadline(deadline))
	if err == nil {
		err = socket.WriteJSON(map[string]string{"type": "chat", "username": fmt.Sprint(m.client.Number()), "text": text})
	}
	for err == nil && o.Outcome != workload.Done {
		var message struct{ Type, Text string }
		if err = socket.ReadJSON(&message); err != nil || message.Type != "chat" {
			continue
		}
		m.receive(message.Text)
		if message.Text == text {
			o.Outcome, m.lastSeen = workload.Done, o.Start
		}
	}
	if err != nil {
		o.Cause = causeOfEnd(err)
	}
	if websocket.IsUnexpectedCloseError(err, websocket.CloseAbnormalClosure, websocket.CloseServiceRestart) {
		m.lastSeen = 0 // every close code except these two ends the session
	}
	m.client.Record(o)
	return err
}

func causeOfEnd(err error) string {
	if closed, ok := errors.AsType[*websocket.CloseError](err); ok && closed.Code != websocket.CloseAbnormalClosure {
		return fmt.Sprintf("closed with %d", closed.Code)
	}
	if os.IsTimeout(err) {
		return "receive timeout"
	}
	return "connection lost"
}

// receive records a message. After a node failure, a resumed session may repeat frames that the
// client already has. receive therefore ignores duplicates until the first new message arrives.
func (m *chatMember) receive(text string) {
	last := &m.sections[len(m.sections)-1]
	m.replaying = m.replaying && slices.Contains(*last, text)
	if !m.replaying {
		*last = append(*last, text)
	}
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
