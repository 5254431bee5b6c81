package host_test

import (
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// The name of a method comes from who made the call's context, and from nobody else.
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
	inBubble(t, class, func(b *bubble) {
		b.wantBody(b.begin("/call", ""), "names of methods", `"","größe\n","a/b",`)
	})
}
