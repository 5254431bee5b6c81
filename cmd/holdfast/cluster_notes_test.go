package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
)

// newNotes returns an object that stores notes and sends them to its sockets.
//
//	GET /              a socket, with ?as=NAME
//	POST /note?text=T  sends T to all sockets, or with &to=NAME to one
func newNotes(_ context.Context, state *actor.State) (http.Handler, error) {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q, ctx := r.URL.Query(), r.Context()
		var err error
		if r.Method == http.MethodGet {
			_, err = state.AcceptSocket(w, r, actor.SocketOptions{Tags: []string{q.Get("as")}})
		} else {
			var to []*actor.Socket
			to, err = state.Sockets(ctx, q.Get("to"))
			err = errors.Join(err, actor.Put(ctx, state.Storage(), "last", q.Get("text")))
			for _, socket := range to {
				err = errors.Join(err, socket.SendText(ctx, q.Get("text")))
			}
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	}), nil
}

// noteReader is a client with a session. It checks that notes arrive without gaps, within and
// across connections.
type noteReader struct {
	client *simClient
	name   string
	object string

	mu       sync.Mutex // guards the following fields
	sent     []string   // notes addressed to this client
	received int        // length of the received prefix of sent
	wrong    error
}

// connect opens a connection and checks its Holdfast-Session header.
func (r *noteReader) connect(gateway, session string) (*websocket.Conn, error) {
	dialer := websocket.Dialer{NetDialContext: r.client.host.Dial}
	url := fmt.Sprintf("ws://%s:80/objects/%s?as=%s&holdfast-session=the-session-key-of-%s", gateway, r.object, r.name, r.name)
	ctx, cancel := context.WithTimeout(context.Background(), simTimeout)
	defer cancel()
	socket, response, err := dialer.DialContext(ctx, url, nil)
	if err != nil {
		return nil, handshakeError(response, err)
	}
	if got := response.Header.Get("Holdfast-Session"); got != session {
		return nil, errors.Join(fmt.Errorf("the session of %s at %s is %q, want %q", r.name, gateway, got, session), socket.Close())
	}
	go r.readLoop(socket)
	return socket, nil
}

func (r *noteReader) readLoop(socket *websocket.Conn) {
	last := -1
	for {
		_, data, err := socket.ReadMessage()
		if err != nil {
			return
		}
		r.mu.Lock()
		index := slices.Index(r.sent, string(data))
		if index < 0 || index > r.received || last >= 0 && index != last+1 {
			r.wrong = errors.Join(r.wrong, fmt.Errorf("%s gets note %d after %d, and had %d: %q", r.name, index, last, r.received, data))
		}
		last, r.received = index, max(r.received, index+1)
		r.mu.Unlock()
	}
}

func (r *noteReader) expect(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sent = append(r.sent, text)
}

// complete returns nil once all notes have arrived.
func (r *noteReader) complete() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.received < len(r.sent) {
		return fmt.Errorf("%s has %d of %d notes", r.name, r.received, len(r.sent))
	}
	return r.wrong
}

// ownerAndGatewayCrash crashes a client's gateway and the owner together. A second gateway
// withholds its acknowledgements, so the object retains old broadcast notes but not those addressed
// only to the first client.
func (p *simDriver) ownerAndGatewayCrash() error {
	loc, err := p.formAndLocate("Notes/0")
	if err != nil {
		return err
	}
	p.load = p.sim.startLoad(scenarioNodes())
	writer := p.load.client(0, workload{timeout: simTimeout})
	defer writer.http.CloseIdleConnections()
	ada := &noteReader{client: p.load.client(1, workload{}), name: "ada", object: loc.object}
	bob := &noteReader{client: p.load.client(2, workload{}), name: "bob", object: loc.object}
	gateway, stays := loc.others[0], loc.others[1]
	var sockets []*websocket.Conn
	defer func() {
		for _, socket := range sockets {
			_ = socket.Close()
		}
	}()
	visit := func(r *noteReader, gateway, session string) error {
		socket, err := r.connect(gateway, session)
		if err == nil {
			sockets = append(sockets, socket)
		}
		return err
	}
	write := func(notes int) error {
		for range notes {
			text, to := writer.newValue(), ""
			if ada.expect(text); p.chance(2) {
				to = "ada"
			} else {
				bob.expect(text)
			}
			if _, err := writer.send(stays, http.MethodPost, loc.object+"/note?text="+text+"&to="+to, ""); err != nil {
				return err
			}
			time.Sleep(p.between(0, 100*time.Millisecond))
		}
		return nil
	}
	if err := errors.Join(visit(ada, gateway, "new"), visit(bob, stays, "new")); err != nil {
		return err
	}
	p.logf("%s owns %s; ada uses %s; bob uses %s and receives nothing", loc.owner, loc.object, gateway, stays)
	p.sim.Network.Cut(stays, "client2", true)
	if err := write(16); err != nil {
		return err
	}
	p.logf("ada receives nothing from %s", gateway)
	p.sim.Network.Cut(gateway, "client1", true)
	if err := write(4); err != nil {
		return err
	}
	p.crash(loc.owner, false)
	p.crash(gateway, false)
	if err := p.healAndSettle(scenarioNodes()); err != nil {
		return err
	}
	if err := errors.Join(visit(ada, stays, "resumed"), write(4)); err != nil {
		return err
	}
	p.sim.Network.Cut(stays, "client2", false)
	return p.sim.Eventually("all notes", chatDeliveryTimeout, func() error { return errors.Join(ada.complete(), bob.complete()) })
}
