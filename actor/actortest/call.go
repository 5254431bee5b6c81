package actortest

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// errAborted reports a response that was aborted after its headers were sent.
var errAborted = errors.New("actortest: response aborted")

// Call is an asynchronous request to an object.
type Call struct {
	recorder *httptest.ResponseRecorder
	done     chan struct{}
	err      error // valid once done is closed
}

// StartCall sends a request without waiting for the response.
func (n *Node) StartCall(target record.Target, method, path, body string) *Call {
	return n.StartRequest(target, httptest.NewRequestWithContext(context.Background(), method, path, strings.NewReader(body)))
}

// StartRequest is like StartCall but sends r. Canceling r's context disconnects the client.
func (n *Node) StartRequest(target record.Target, r *http.Request) *Call {
	c := &Call{recorder: httptest.NewRecorder(), done: make(chan struct{})}
	n.calls.Go(func() {
		defer close(c.done)
		defer func() {
			if p := recover(); p == http.ErrAbortHandler { //nolint:errorlint // net/http compares by identity
				c.err = errAborted
			} else if p != nil {
				panic(p)
			}
		}()
		c.err = n.Host.Dispatch(c.recorder, r, target, actor.SocketID{})
	})
	return c
}

// Done reports whether the request has finished.
func (c *Call) Done() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// Received returns the response so far. The status is 0 until the headers arrive. Call it only
// after Wait or, in a synctest bubble, after synctest.Wait.
func (c *Call) Received() (status int, body string) {
	if !c.recorder.Flushed && !c.Done() {
		return 0, ""
	}
	return c.recorder.Code, c.recorder.Body.String()
}

// Wait waits for the request to finish and returns the response, a copy of its body, and the error
// from [host.Host.Dispatch].
func (c *Call) Wait() (resp *http.Response, body string, err error) {
	<-c.done
	return c.recorder.Result(), c.recorder.Body.String(), c.err
}

// Err waits for the request to finish and returns its error.
func (c *Call) Err() error {
	<-c.done
	return c.err
}
