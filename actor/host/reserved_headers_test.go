package host_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// Reserved headers set by a class reach neither objects nor clients.
func TestReservedHeaders(t *testing.T) {
	forged := http.Header{
		"Holdfast-Identity": {"root"}, "holdfast-place": {"1"}, "X-Mine": {"1"},
		http.TrailerPrefix + "Holdfast-Late": {"1"}, http.TrailerPrefix + "X-Late": {"1"},
	}
	class := behavior{serve: routes{
		"/show": func(_ actor.State, w http.ResponseWriter, r *http.Request) error {
			for name := range r.Header {
				_, _ = io.WriteString(w, name+" ")
			}
			return nil
		},
		"/call": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			call := request("GET", "/show", nil)
			call.Header = forged.Clone()
			resp, err := stub(t, s, "callee").Do(r.Context(), call)
			if err != nil {
				return err
			}
			_, err = io.Copy(w, resp.Body)
			return err
		},
		"/respond": func(_ actor.State, w http.ResponseWriter, _ *http.Request) error {
			maps.Copy(w.Header(), forged)
			return nil
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		if got := b.get("/call"); strings.Contains(strings.ToLower(got), "holdfast") || !strings.Contains(got, "X-Mine") {
			t.Errorf("the callee sees the headers %s, want X-Mine, and none of the nodes' own", got)
		}
		resp, _, err := b.begin("/respond", "").Wait()
		if err != nil {
			t.Fatal(err)
		}
		for name := range resp.Header {
			if strings.Contains(strings.ToLower(name), "holdfast") {
				t.Errorf("an object responds with %s", name)
			}
		}
		for name := range resp.Trailer {
			if strings.Contains(strings.ToLower(name), "holdfast") {
				t.Errorf("an object responds with the trailer %s", name)
			}
		}
		if resp.Header.Get("X-Mine") != "1" {
			t.Errorf("response = %v, want X-Mine", resp.Header)
		}
	})
}

// The RPC method comes only from the caller's context.
func TestRPCNamesCannotBeForged(t *testing.T) {
	class := behavior{serve: routes{
		"/call": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			for _, method := range []string{"", "größe\n", "a/b"} {
				call := request("GET", "/name", nil)
				call.Header.Set(requestmeta.HeaderRPC, "forged")
				if method != "" {
					call = call.WithContext(requestmeta.WithRPC(call.Context(), method))
				}
				resp, err := stub(t, s, "callee").Do(r.Context(), call)
				if err != nil {
					return err
				}
				body, _ := io.ReadAll(resp.Body)
				fmt.Fprintf(w, "%s,", body)
			}
			return nil
		},
		"/name": func(_ actor.State, w http.ResponseWriter, r *http.Request) error {
			_, err := fmt.Fprintf(w, "%q", requestmeta.RPCOf(r))
			return err
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.wantBody(b.begin("/call", ""), "names of methods", `"","größe\n","a/b",`)
	})
}
