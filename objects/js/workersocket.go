package js

import (
	"context"
	"net/http"
	"sync"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// dialled returns the function that completes a Worker's upgrade call. It adds the socket to a
// result with status 101. The socket is closed unless the Worker uses it before the request ends.
func (c *workerRequest) dialled(dial *record.SocketDial, settle func(callResult)) func(callResult) {
	return func(a callResult) {
		switch pending := dial.Socket; {
		case pending == nil:
		case a.ended != nil || a.err != nil || a.response.StatusCode != http.StatusSwitchingProtocols:
			pending.Abandon()
		default:
			a.socket = c.vm.newUnmanagedSocket(nil, pending, a.response.Header.Get(headerProtocol))
		}
		settle(a)
	}
}

// connect gives the WebSocket of the Worker's response to its client, or to the caller of a service. It
// runs in a turn.
func (c *workerRequest) connect(response *web.Response) error {
	defer response.Socket.Free()
	handshake := record.HandshakeOf(c.ctx)
	if c.service != nil {
		handshake = c.service.handshake
	}
	if handshake == nil {
		return engine.TypeError(`Worker tried to return a WebSocket in a response to a request which did not contain the header ` +
			`"Upgrade: websocket".`)
	}
	behind, _ := c.vm.web.SocketOf(response.Socket)
	s, isUnmanaged := behind.(*unmanagedSocket)
	var conn record.SocketConn
	switch end, isEnd := behind.(*pairEnd); {
	case isUnmanaged:
		if err := s.take(); err != nil {
			return err
		}
		if conn = s.conn; conn != nil {
			break
		}
		// From now on, the Worker is not involved.
		if service, ok := handshake.(*serviceHandshake); ok {
			s.unbind()
			service.hold(nil, s.pending)
			return nil
		}
		return s.pending.PassOn(handshake)
	case !isEnd || end.used():
		return engine.TypeError("Can't return WebSocket in a Response after calling accept().")
	case !end.peer.taken:
		return errPeerNotAccepted()
	default:
		conn, end.taken = end.conn, true
	}
	client, err := handshake.Accept(response.Header.Get(headerProtocol))
	if err != nil {
		conn.Close(closeLost, lostReason)
		return err
	}
	c.serve(client, conn)
	return nil
}

// serve relays between the client and conn. The request lasts until they have closed.
func (c *workerRequest) serve(client, conn record.SocketConn) {
	c.mu.Lock()
	c.serving = true
	c.mu.Unlock()
	script := c.vm.script
	script.background.Go(func() {
		defer context.AfterFunc(script.closing, func() { client.Close(websocket.CloseServiceRestart, "the Worker was replaced") })()
		defer context.AfterFunc(c.ctx, func() { client.Close(closeInternal, "the Worker has failed") })()
		splice(client, conn)
		c.mu.Lock()
		c.serving = false
		responded := c.responded
		c.mu.Unlock()
		if responded {
			c.linger(waitUntilTimeout, false)
		}
	})
}

// splice relays messages and the close status in both directions until both sockets have closed.
func splice(a, b record.SocketConn) {
	relay := func(from, to record.SocketConn) {
		for {
			m, err := from.Receive()
			if code, reason, closed := actor.IsSocketClosed(err); closed {
				to.Close(code, reason)
				return
			}
			to.Send(m)
		}
	}
	var back sync.WaitGroup
	back.Go(func() { relay(b, a) })
	relay(a, b)
	back.Wait()
}

// serviceHandshake is the record.Handshake of an upgrade request to a service. It holds the client end
// of the socket from the callee's response until the caller's next turn.
type serviceHandshake struct {
	caller context.Context // the lifetime of the calling object or request

	conn    record.SocketConn
	pending record.PendingSocket
	unbind  func() bool
}

// Accept implements record.Handshake.
func (h *serviceHandshake) Accept(string) (record.SocketConn, error) {
	client, server := newMemoryConns()
	h.hold(client, nil)
	return server, nil
}

func (h *serviceHandshake) hold(conn record.SocketConn, pending record.PendingSocket) {
	h.conn, h.pending, h.unbind = conn, pending, closeWhenDone(h.caller, conn, pending)
}

// completion returns a function like settle that adds the socket to a result with status 101.
func (h *serviceHandshake) completion(caller *vm, settle func(callResult)) func(callResult) {
	return func(a callResult) {
		if a.ended == nil && a.err == nil && a.response.StatusCode == http.StatusSwitchingProtocols && h.unbind != nil {
			h.unbind()
			a.socket = caller.newUnmanagedSocket(h.conn, h.pending, a.response.Header.Get(headerProtocol))
		}
		settle(a)
	}
}
