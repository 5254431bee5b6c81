package suite

import (
	"fmt"
	"net/http"
	"strings"
	"time"
)

func chatRoomCases() []objectTestCase {
	return []objectTestCase{
		{"messages over HTTP", chatHTTP},
		{"sockets", chatSockets},
		{"leaving", chatLeaving},
		{"invalid input", chatInvalidInput},
		{"text is preserved", chatText},
		{"history", chatHistory},
		{"the last 1000 are kept", chatRetention},
		{"huge messages", chatHuge},
		{"large messages", chatLarge},
		{"restart", chatRestart},
		{"hibernation", chatHibernation},
		{"messages expire", chatExpiry},
	}
}

func chat(username, text string) string {
	return fmt.Sprintf(`{"id":"$uuid","username":%q,"text":%q,"timestamp":$ms,"type":"chat"}`, username, text)
}

func say(username, text string) string {
	return fmt.Sprintf(`{"type":"chat","username":%q,"text":%q}`, username, text)
}

func chatHTTP(o *objectClient) {
	o.get("/messages").json(`{"messages":[],"total":0}`)
	o.post("/messages", `{"username":"ann","text":"hi"}`).json(`{"success":true}`)
	o.post("/messages", `{"username":"bob","text":"ho"}`).json(`{"success":true}`)
	o.get("/messages").json(`{"messages":[` + chat("ann", "hi") + `,` + chat("bob", "ho") + `],"total":2}`)
}

func chatSockets(o *objectClient) {
	ann := o.dial()
	ann.expect(`{"type":"user_count","count":1}`)
	bob := o.dial()
	bob.expect(`{"type":"user_count","count":2}`)
	ann.expect(`{"type":"user_count","count":2}`)

	ann.send(say("ann", "hi"))
	id := ann.expect(chat("ann", "hi"))[0]
	bob.expect(strings.Replace(chat("ann", "hi"), "$uuid", id, 1))
	o.get("/messages").json(`{"messages":[` + strings.Replace(chat("ann", "hi"), "$uuid", id, 1) + `],"total":1}`)

	bob.send(`{"type":"typing","username":"bob","isTyping":true}`)
	ann.expect(`{"type":"typing","username":"bob","isTyping":true}`)
	bob.send(`{"isTyping":false,"type":"typing"}`)
	ann.expect(`{"type":"typing","isTyping":false}`)
	bob.send(`{"type":"typing","username":{"b":1.0}}`)
	ann.expect(`{"type":"typing","username":{"b":1.0}}`)
	bob.expectIdle()

	ann.send(`{"type":"ping"}`)
	ann.expect(`{"type":"pong","timestamp":$ms}`)
	bob.expectIdle()

	o.post("/messages", `{"username":"eve","text":"over HTTP"}`).json(`{"success":true}`)
	ann.expect(chat("eve", "over HTTP"))
	bob.expect(chat("eve", "over HTTP"))

	for i := range 20 {
		ann.send(say("ann", fmt.Sprint(i)))
	}
	for i := range 20 {
		bob.expect(chat("ann", fmt.Sprint(i)))
	}
}

func chatLeaving(o *objectClient) {
	ann, bob, eve := o.dial(), o.dial(), o.dial()
	ann.expect(`{"type":"user_count","count":1}`)
	ann.expect(`{"type":"user_count","count":2}`)
	ann.expect(`{"type":"user_count","count":3}`)
	bob.close()
	ann.expect(`{"type":"user_count","count":2}`)
	eve.drop()
	ann.expect(`{"type":"user_count","count":1}`)
	ann.expectIdle()
	o.dial().expect(`{"type":"user_count","count":2}`)
}

func chatInvalidInput(o *objectClient) {
	o.rejectsBadJSON(http.MethodPost, "/messages")
	for _, body := range []string{
		`{}`, `[]`, `5`, `{"username":"a"}`, `{"text":"b"}`, `{"username":"","text":"b"}`, `{"username":"a","text":""}`,
		`{"username":null,"text":"b"}`, `{"username":"a","text":1}`, `{"username":["a"],"text":"b"}`, `{"Username":"a","text":"b"}`,
	} {
		o.post("/messages", body).text(http.StatusBadRequest, "Username and text required")
	}
	o.notFound("GET /", "PUT /messages", "DELETE /messages", "GET /messages/", "GET /messages/1")

	ann, bob := o.dial(), o.dial()
	ann.expect(`{"type":"user_count","count":1}`)
	ann.expect(`{"type":"user_count","count":2}`)
	bob.expect(`{"type":"user_count","count":2}`)
	ann.rejectsMalformed()
	ann.rejects("Invalid message format",
		`{"type":"chat"}`, `{"type":"chat","username":"a"}`, `{"type":"chat","text":"b"}`, `{"type":"chat","username":"a","text":""}`,
		`{"type":"chat","username":5,"text":"b"}`, `{"type":"chat","username":"a","text":{}}`)
	bob.expectIdle()
	o.get("/messages").json(`{"messages":[],"total":0}`)
}

func chatText(o *objectClient) {
	s := o.dial()
	s.expect(`{"type":"user_count","count":1}`)
	s.send(`{"text":"<b>&amp;\u0041 \ud83d\ude00 é","username":"\u00e9","type":"chat"}`)
	want := `{"id":"$uuid","username":"\u00e9","text":"<b>&amp;\u0041 \ud83d\ude00 é","timestamp":$ms,"type":"chat"}`
	s.expect(want)
	o.get("/messages").json(`{"messages":[` + want + `],"total":1}`)
}

func chatHistory(o *objectClient) {
	var all []string
	for i := range 60 {
		o.post("/messages", fmt.Sprintf(`{"username":"ann","text":"%d"}`, i)).json(`{"success":true}`)
		all = append(all, chat("ann", fmt.Sprint(i)))
	}
	o.get("/messages").json(`{"messages":[` + strings.Join(all[10:], ",") + `],"total":60}`)
	s := o.dial()
	s.expect(`{"type":"history","messages":[` + strings.Join(all[50:], ",") + `]}`)
	s.expect(`{"type":"user_count","count":1}`)
	s.expectIdle()
}

func chatRetention(o *objectClient) {
	s := o.dial()
	s.expect(`{"type":"user_count","count":1}`)
	for i := range 1005 {
		s.send(say("ann", fmt.Sprint(i)))
		if i%100 == 99 { // let the object catch up
			for n := i - 99; n <= i; n++ {
				s.expect(chat("ann", fmt.Sprint(n)))
			}
		}
	}
	for n := 1000; n < 1005; n++ {
		s.expect(chat("ann", fmt.Sprint(n)))
	}
	got := o.get("/messages").json(`{"messages":[$any],"total":$n}`)
	if got[1] != "1000" || !strings.Contains(got[0], `"text":"1004"`) {
		o.t.Errorf("total = %s and the newest %s, want 1000 and 1004", got[1], abbreviate(got[0][len(got[0])-150:]))
	}
}

func chatHuge(o *objectClient) {
	const size = 1<<20 - 100
	for range 10 {
		o.post("/messages", `{"username":"ann","text":`+jsonString(size)+`}`).json(`{"success":true}`)
	}
	s := o.dial()
	if got := s.expect(`{"type":"history","messages":[$any]}`)[0]; strings.Count(got, `"id"`) != 1 || len(got) < size {
		o.t.Errorf("the history of huge messages is %s, %d bytes, want the last one", abbreviate(got), len(got))
	}
	s.expect(`{"type":"user_count","count":1}`)
	o.get("/messages").json(`{"messages":[{$any}],"total":10,"before":10}`)
	o.get("/messages?before=10").json(`{"messages":[{$any}],"total":10,"before":9}`)
	o.get("/messages?before=2").json(`{"messages":[{$any}],"total":10}`)
	o.get("/messages?before=1").json(`{"messages":[],"total":10}`)
	o.post("/messages", `{"username":"ann","text":`+jsonString(tooLarge)+`}`).failure(http.StatusRequestEntityTooLarge, "body_too_large")
	s.rejects("Invalid message format", `{"type":"chat","username":"ann","text":`+jsonString(3<<20)+`}`)
}

// chatLarge checks that pagination skips no message.
func chatLarge(o *objectClient) {
	const messages, size = 60, 30 << 10
	for n := range messages {
		o.post("/messages", fmt.Sprintf(`{"username":"%d","text":%s}`, n, jsonString(size))).json(`{"success":true}`)
	}
	holds := func(got string, from, to int) {
		o.t.Helper()
		for n, m := range strings.Split(got, `},{`) {
			if !strings.Contains(m, fmt.Sprintf(`"username":"%d"`, from+n)) || strings.Count(got, `},{`) != to-from-1 {
				o.t.Fatalf("%s and %d more, want messages %d to %d", abbreviate(m), strings.Count(got, `},{`), from, to-1)
			}
		}
	}
	const first = messages - 34 // 34 fit into 1 MiB
	holds(o.get("/messages").json(fmt.Sprintf(`{"messages":[$any],"total":60,"before":%d}`, first+1))[0], first, messages)
	holds(o.get(fmt.Sprintf("/messages?before=%d", first+1)).json(`{"messages":[$any],"total":60}`)[0], 0, first)
	s := o.dial()
	holds(s.expect(`{"type":"history","messages":[$any]}`)[0], messages-2, messages) // two fit into 64 KiB
	s.expect(`{"type":"user_count","count":1}`)
	for _, odd := range []string{"x", "0", "-1", "1.5"} {
		o.get("/messages?before="+odd).text(http.StatusBadRequest, "Invalid request")
	}
}

func chatRestart(o *objectClient) {
	s := o.dial()
	s.expect(`{"type":"user_count","count":1}`)
	s.send(say("ann", "before"))
	s.expect(chat("ann", "before"))
	o.restart()
	o.post("/messages", `{"username":"bob","text":"after"}`).json(`{"success":true}`)
	o.get("/messages").json(`{"messages":[` + chat("ann", "before") + `,` + chat("bob", "after") + `],"total":2}`)
	s = o.dial()
	s.expect(`{"type":"history","messages":[` + chat("ann", "before") + `,` + chat("bob", "after") + `]}`)
	s.expect(`{"type":"user_count","count":1}`)
}

func chatHibernation(o *objectClient) {
	ann, bob := o.dial(), o.dial()
	ann.expect(`{"type":"user_count","count":1}`)
	ann.expect(`{"type":"user_count","count":2}`)
	bob.expect(`{"type":"user_count","count":2}`)
	ann.send(say("ann", "before"))
	bob.expect(chat("ann", "before"))
	ann.expect(chat("ann", "before"))
	o.elapse(3 * time.Hour)
	ann.send(say("ann", "after"))
	bob.expect(chat("ann", "after"))
	o.elapse(3 * time.Hour)
	bob.close()
	ann.expect(chat("ann", "after"))
	ann.expect(`{"type":"user_count","count":1}`)
}

func chatExpiry(o *objectClient) {
	o.post("/messages", `{"username":"ann","text":"old"}`).json(`{"success":true}`)
	o.elapse(24 * time.Hour)
	o.post("/messages", `{"username":"ann","text":"new"}`).json(`{"success":true}`)
	o.elapse(6*24*time.Hour - time.Minute)
	o.get("/messages").json(`{"messages":[` + chat("ann", "old") + `,` + chat("ann", "new") + `],"total":2}`)
	o.elapse(2 * time.Minute)
	o.get("/messages").json(`{"messages":[` + chat("ann", "new") + `],"total":1}`)
	o.elapse(24 * time.Hour)
	o.get("/messages").json(`{"messages":[],"total":0}`)
	o.post("/messages", `{"username":"ann","text":"again"}`).json(`{"success":true}`)
	o.get("/messages").json(`{"messages":[` + chat("ann", "again") + `],"total":1}`)
}
