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

// What a member writes down.
const (
	callJoin = "join"                // an attempt to open a socket, if it fails
	callAnew = "begin a new session" // in place of resuming one; it lasts from when the member was last known to be there
	callSay  = "say"                 // a message; done when its author has heard it
	callHear = "hear"                // all that came out of a member's sockets, when the run is over
)

// chat has members talk in rooms over WebSockets with sessions, which survive the death of their node: every
// member hears everything in one order, without a gap and without doubles.
type chat struct{ rooms int }

func (chat) Name() string { return "chat" }

// Promise implements workload.Promiser.
func (chat) Promise() string {
	return "Every member hears everything, once, in one order, also when connections break."
}

func (w chat) Run(ctx context.Context, c *workload.Client) {
	room, err := c.Object(ctx, "ChatRoom", c.Number()%w.rooms)
	if err != nil {
		return
	}
	m := &member{client: c, room: room, session: fmt.Sprintf("chaos-%016x%016x", c.Random().Uint64(), c.Random().Uint64())}
	for {
		if err := m.visit(ctx); err != nil {
			c.Leave()
		}
		if !c.Rest(ctx) {
			break
		}
	}
	heard, err := json.Marshal(m.sections)
	if err == nil && len(slices.Concat(m.sections...)) > 0 {
		c.Record(workload.Op{Object: room, Socket: true, Call: callHear, Outcome: workload.Done, Answer: string(heard)})
	}
}

// Read has nothing to read: who hears something twice, or not, has it in the history.
func (chat) Read(context.Context, *workload.Client) error { return nil }

// member is a client of a room over all its sockets.
type member struct {
	client  *workload.Client
	room    string
	session string
	said    int
	// sections are what was heard, each without a gap: a socket that resumes the session goes on with the last one.
	sections [][]string
	there    time.Duration // when it last said something that came back; 0 if its session need not be there any more
	again    bool          // a resumed session may still bring what has come before
}

// visit opens a socket and talks until it breaks or ctx ends.
func (m *member) visit(ctx context.Context) error {
	url := "ws" + strings.TrimPrefix(m.client.Door().URL, "http") + "/ids/" + m.room + "?" + actor.SessionParameter + "=" + m.session
	dialer := websocket.Dialer{HandshakeTimeout: m.client.Timeout()}
	begun := m.client.Now()
	socket, response, err := dialer.DialContext(ctx, url, nil) //nolint:bodyclose // the library has closed it
	if err != nil {
		o := workload.Op{Object: m.room, Socket: true, Call: callJoin, Begun: begun, Outcome: workload.Refused, Cause: loadclient.CauseOfDial(err)}
		if response != nil {
			o.Cause = response.Status
		}
		if ctx.Err() == nil {
			m.client.Record(o)
		}
		return err
	}
	defer socket.Close() //nolint:errcheck // it is given up
	m.again = response.Header.Get(actor.SessionHeader) == "resumed" && len(m.sections) > 0
	if !m.again {
		if m.there > 0 {
			m.client.Record(workload.Op{Object: m.room, Socket: true, Call: callAnew, Begun: m.there, Outcome: workload.Done})
		}
		m.there = 0
		m.sections = append(m.sections, nil)
	}
	for {
		if err := m.say(socket); err != nil {
			return err
		}
		if !m.client.Rest(ctx) {
			return nil
		}
	}
}

// say says something and listens until it comes back.
func (m *member) say(socket *websocket.Conn) error {
	m.said++
	text := fmt.Sprintf("%d-%d", m.client.Number(), m.said)
	o := workload.Op{Object: m.room, Socket: true, Call: callSay, Body: text, Begun: m.client.Now(), Outcome: workload.Unknown}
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
		m.hear(message.Text)
		if message.Text == text {
			o.Outcome, m.there = workload.Done, o.Begun
		}
	}
	if err != nil {
		o.Cause = causeOfEnd(err)
	}
	if websocket.IsUnexpectedCloseError(err, websocket.CloseAbnormalClosure, websocket.CloseServiceRestart) {
		m.there = 0 // any other Close frame ends the session
	}
	m.client.Record(o)
	return err
}

// causeOfEnd says shortly why a socket is given up.
func causeOfEnd(err error) string {
	if closed, ok := errors.AsType[*websocket.CloseError](err); ok && closed.Code != websocket.CloseAbnormalClosure {
		return fmt.Sprintf("closed with %d", closed.Code)
	}
	if os.IsTimeout(err) {
		return "nothing heard in time"
	}
	return "connection lost"
}

// hear adds a message to the last section. A session that is resumed after its node has died begins with what that
// node did not know to have arrived: until something new comes, it may come twice.
func (m *member) hear(text string) {
	last := &m.sections[len(m.sections)-1]
	m.again = m.again && slices.Contains(*last, text)
	if !m.again {
		*last = append(*last, text)
	}
}

func (chat) Check(calls []workload.Op) (found []workload.Anomaly) {
	objects, of := byObject(calls)
	for _, object := range objects {
		said := make(map[string]int)
		var sections [][]string
		for _, o := range of[object] {
			switch o.Call {
			case callSay:
				said[o.Body] = o.Number
			case callAnew:
				if resumable(of[object], o) {
					text := fmt.Sprintf("a member that was away for at most %v did not get its session back", (o.Ended - o.Begun).Round(time.Millisecond))
					found = append(found, workload.Anomaly{Object: object, Text: text, Ops: []int{o.Number}})
				}
			case callHear:
				var heard [][]string
				_ = json.Unmarshal([]byte(o.Answer), &heard) // Run has written it
				sections = append(sections, heard...)
			}
		}
		for _, text := range disorder(sections) {
			a := workload.Anomaly{Object: object, Text: text.what}
			for _, message := range text.messages {
				a.Ops = append(a.Ops, said[message])
			}
			found = append(found, a)
		}
	}
	return found
}

// resumable reports whether an absence was well within what a session outlasts: 30 s and 2,048 frames (docs/sockets.md).
func resumable(room []workload.Op, away workload.Op) bool {
	const mostTime, mostFrames = 20 * time.Second, 1000
	frames := 0
	for _, o := range room {
		if o.Call == callSay && o.Ended >= away.Begun && o.Begun <= away.Ended {
			frames++
		}
	}
	return away.Ended-away.Begun < mostTime && frames < mostFrames
}

// mess is something that cannot be if all hear the same in one order.
type mess struct {
	what     string
	messages []string
}

// disorder returns what is wrong with sections of one conversation: each has to be a part of it without a gap.
func disorder(sections [][]string) (found []mess) {
	after, before := make(map[string]string), make(map[string]string)
	for _, s := range sections {
		seen := make(map[string]bool)
		for i, text := range s {
			if seen[text] {
				found = append(found, mess{fmt.Sprintf("a member heard %q twice", text), []string{text}})
			}
			seen[text] = true
			if i == 0 {
				continue
			}
			last := s[i-1]
			if other, ok := after[last]; ok && other != text {
				what := fmt.Sprintf("after %q one member heard %q and another %q", last, other, text)
				found = append(found, mess{what, []string{last, other, text}})
			} else if other, ok := before[text]; ok && other != last {
				what := fmt.Sprintf("before %q one member heard %q and another %q", text, other, last)
				found = append(found, mess{what, []string{text, other, last}})
			}
			after[last], before[text] = text, last
		}
	}
	return found
}
