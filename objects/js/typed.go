package js

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// Calls between Go and JavaScript use the format of Go's typed methods: one argument and one
// result, as JSON.

const typeJSON = "application/json"

// typedRequest builds the request that calls a method of a Go class.
func (v *vm) typedRequest(method string, args engine.Value) (*http.Request, error) {
	if args.IsUndefined() {
		return nil, engine.TypeError("A class in Go has no properties: call %s() as a method.", method)
	}
	list, err := items(args)
	defer free(list)
	if err != nil {
		return nil, err
	}
	if len(list) > 1 {
		return nil, engine.TypeError("A method in Go takes one argument, and %s() got %d: put them into an object.", method, len(list))
	}
	body, err := v.toJSON(arguments(list).at(0))
	if err != nil {
		return nil, err
	}
	address := "http://" + methodHost + "/" + url.PathEscape(method)
	return http.NewRequestWithContext(context.Background(), http.MethodPost, address, strings.NewReader(body))
}

// typedResult decodes the response of a Go method.
func (v *vm) typedResult(a callResult) (engine.Value, error) {
	if a.response.StatusCode == http.StatusOK {
		return v.parseJSON(string(a.body.Bytes))
	}
	var remote struct {
		Error *remoteError `json:"error"`
	}
	if json.Unmarshal(a.body.Bytes, &remote) != nil || remote.Error == nil {
		remote.Error = &remoteError{Message: fmt.Sprintf("The object responded with status %d. Check that its class has this method.", a.response.StatusCode)}
	}
	return engine.Undefined(), remote.Error
}

// serveTyped serves a call made by actor.Invoke.
func (o *object) serveTyped(w http.ResponseWriter, r *http.Request, method string) {
	var reply string
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRPC))
	if err == nil {
		args := func() (engine.Value, error) { return o.vm.parseJSON("[" + string(body) + "]") }
		err = o.callMethod(r.Context(), method, args, func(value engine.Value) (err error) {
			reply, err = o.vm.toJSON(value)
			return err
		})
	}
	switch rejection := rejectionOf(err); {
	case rejection != nil:
		writeError(w, rejection)
	case err != nil:
		failure := o.class.script.report(o.origin(), method, err)
		writeError(w, &actor.Error{Status: http.StatusInternalServerError, Code: codeException, Message: failure.Message, ID: failure.ID})
	default:
		w.Header().Set("Content-Type", typeJSON)
		_, _ = io.WriteString(w, reply)
	}
}

// toJSON encodes a value, and rejects types that JSON would silently lose, such as Map.
func (v *vm) toJSON(value engine.Value) (string, error) {
	text, err := v.classes.toJSON.Call(engine.Undefined(), value)
	defer text.Free()
	return text.Text(), err
}

func (v *vm) parseJSON(text string) (engine.Value, error) {
	argument := v.js.String(text)
	defer argument.Free()
	return v.classes.parseJSON.Call(engine.Undefined(), argument)
}
