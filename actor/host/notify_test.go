package host_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

func TestNotifyBringsAnAnswerWithoutAWait(t *testing.T) {
	var d diary
	gate := newDoor()
	class := behavior{serve: routes{
		"/ask": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			call, err := stub(t, s, "callee").Start(r.Context(), request("GET", "/"+r.URL.Query().Get("what"), nil))
			if err != nil {
				return err
			}
			call.Notify(func(resp *http.Response, err error) {
				if err != nil {
					d.add("%v", err)
					return
				}
				body, err := io.ReadAll(resp.Body)
				d.add("%d:%d:%v:%v", resp.StatusCode, len(body), resp.ContentLength < 0, err)
				_ = resp.Body.Close()
			})
			if r.URL.Query().Has("cancel") {
				call.Cancel()
			}
			d.add("asked")
			return nil
		},
		"/short": func(_ actor.State, w http.ResponseWriter, _ *http.Request) error {
			_, err := fmt.Fprint(w, "short")
			return err
		},
		"/long": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			for range 3 {
				if _, err := w.Write(bytes.Repeat([]byte("x"), 5000)); err != nil {
					return err
				}
				if err := http.NewResponseController(w).Flush(); err != nil {
					return err
				}
				if err := s.Outside(r.Context(), func(context.Context) error { sleep(time.Second); return nil }); err != nil {
					return err
				}
			}
			return nil
		},
		"/wait": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			return gate.outside(r.Context(), s)
		},
		"/panic": func(actor.State, http.ResponseWriter, *http.Request) error { panic("on purpose") },
	}.serve}.class()
	inBubble(t, class, func(b *bubble) {
		b.get("/ask?what=short")
		d.want(t, "asked 200:5:false:<nil>")
		b.get("/ask?what=long")
		pass(5 * time.Second)
		d.want(t, "asked 200:15000:true:<nil>")
		b.get("/ask?what=wait&cancel")
		synctest.Wait()
		if got := d.take(); !strings.Contains(got, actor.ErrOutcomeUnknown.Error()) {
			t.Errorf("a call that was cancelled: %q, want %v", got, actor.ErrOutcomeUnknown)
		}
		gate.open()
		b.get("/ask?what=panic")
		synctest.Wait()
		if got := d.take(); !strings.Contains(got, "fault") {
			t.Errorf("a call that failed: %q, want a fault", got)
		}
	})
}
