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
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/placement"
)

// scenarioNodes returns the node names of a scenario.
func scenarioNodes() []string { return []string{"a", "b", "c"} }

// awaitNewOwner waits until a node other than old owns the shard.
func (p *simDriver) awaitNewOwner(shard placement.ShardID, old string, limit time.Duration) error {
	return p.sim.Eventually(fmt.Sprintf("failover of shard %d from %s", shard, old), limit, func() error {
		if now := p.sim.OwnerOf(shard); now == "" || now == old {
			return errors.New("none")
		}
		return nil
	})
}

// chatOwnerCrash crashes or disconnects a room's owner while messages and acknowledgements are in
// flight.
func (p *simDriver) chatOwnerCrash() error {
	loc, err := p.formAndLocate("Room/0")
	if err != nil {
		return err
	}
	p.startChat(loc.object)
	for range 4 {
		if loc, err = p.locate(loc.object); err != nil {
			return err
		}
		time.Sleep(p.between(200*time.Millisecond, 500*time.Millisecond))
		p.cutOneWay(loc)
		if p.chance(3) {
			p.resetConns(loc.owner)
		} else {
			p.crash(loc.owner, false)
			p.start(loc.owner)
		}
		p.sim.Heal()
		time.Sleep(time.Second)
	}
	return nil
}

// startChat starts chat clients in a room.
func (p *simDriver) startChat(room string) {
	const clients = 5
	var workloads []workload
	for range clients {
		workloads = append(workloads, chatWorkload(room, scenarioThink, 0))
	}
	p.load = p.sim.startLoad(scenarioNodes(), workloads...)
}

// chatHandover moves a room's shard while the old owner's frames are delayed, so that a gateway
// gets the same frames from both owners.
func (p *simDriver) chatHandover() error {
	loc, err := p.formAndLocate("Room/0")
	if err != nil {
		return err
	}
	p.startChat(loc.object)
	for range 4 {
		if loc, err = p.locate(loc.object); err != nil {
			return err
		}
		at := p.sim.Random.IntN(len(loc.others))
		gateway, successor := loc.others[at], loc.others[1-at]
		p.load.setGateways(gateway)
		p.logf("%s owns %s; its link to gateway %s, and the link from there to %s, are delayed", loc.owner, loc.object, gateway, successor)
		late := func(w *clustersim.LinkConfig) { w.Delay = 100 * time.Millisecond }
		p.sim.Network.Set(loc.owner, gateway, late)
		p.sim.Network.Set(gateway, successor, late)
		time.Sleep(p.between(300*time.Millisecond, 500*time.Millisecond))
		if p.chance(4) {
			p.stopGracefully(loc.owner) // drops the frames in flight
			p.start(loc.owner)
		} else {
			p.handOver(loc, successor)
		}
		time.Sleep(500 * time.Millisecond)
		p.sim.Heal()
		time.Sleep(time.Second)
	}
	return nil
}

// handOver attempts a handover, which may fail.
func (p *simDriver) handOver(loc objectLocation, successor string) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	err := p.sim.Node(loc.owner).Internals().Cluster.HandOver(ctx, loc.shard, successor)
	p.logf("%s hands %s over to %s: %v", loc.owner, loc.object, successor, err)
}

// cutOneWay cuts one direction between the owner and a gateway, and waits briefly.
func (p *simDriver) cutOneWay(loc objectLocation) {
	from, to := loc.owner, loc.others[p.sim.Random.IntN(len(loc.others))]
	if p.chance(2) {
		from, to = to, from
	}
	p.logf("%s owns %s; %s receives nothing from %s", loc.owner, loc.object, to, from)
	p.sim.Network.Cut(from, to, true)
	time.Sleep(p.between(20*time.Millisecond, 200*time.Millisecond))
}

// chatGatewayCrash blocks the traffic from a gateway to its clients, and then takes the gateway
// down. The clients use resumable sessions.
func (p *simDriver) chatGatewayCrash() error {
	loc, err := p.formAndLocate("Room/0")
	if err != nil {
		return err
	}
	const clients = 4
	var workloads []workload
	for range clients {
		workloads = append(workloads, sessionWorkload(loc.object, 2*scenarioThink))
	}
	p.load = p.sim.startLoad(scenarioNodes(), workloads...)
	for range 4 {
		time.Sleep(p.between(400*time.Millisecond, 800*time.Millisecond))
		gateway := p.pick()
		p.logf("clients receive nothing from %s", gateway)
		for id := range clients {
			p.sim.Network.Cut(gateway, fmt.Sprint("client", id), true)
		}
		time.Sleep(p.between(20*time.Millisecond, 200*time.Millisecond))
		switch p.sim.Random.IntN(4) {
		case 0:
			p.resetConns(gateway)
		case 1:
			p.stopGracefully(gateway)
		default:
			p.crash(gateway, false)
		}
		p.start(gateway)
		for id := range clients {
			p.sim.Network.Cut(gateway, fmt.Sprint("client", id), false)
		}
		if err := p.healAndSettle(scenarioNodes()); err != nil {
			return err
		}
	}
	return nil
}

// crashBetweenWrites crashes the owner while handlers are between their first and second write. The requests
// have idempotency keys. Packet loss causes the owner's last log entries to be replicated separately.
func (p *simDriver) crashBetweenWrites() error {
	loc, err := p.formAndLocate("TwoStep/0")
	if err != nil {
		return err
	}
	const clients = 8
	var workloads []workload
	for range clients {
		workloads = append(workloads, workload{scenarioThink, simTimeout, func(c *simClient) { c.doTwoStep("TwoStep/0") }})
	}
	p.load = p.sim.startLoad(scenarioNodes(), workloads...)
	for range 5 {
		if loc, err = p.locate(loc.object); err != nil {
			return err
		}
		time.Sleep(p.between(200*time.Millisecond, 400*time.Millisecond))
		p.addPacketLoss(loc.owner)
		time.Sleep(p.between(50*time.Millisecond, 150*time.Millisecond))
		p.crash(loc.owner, false)
		p.start(loc.owner)
		p.sim.Heal()
		if err := p.healAndSettle(scenarioNodes()); err != nil {
			return err
		}
	}
	return nil
}

// maxCrashFailover is the longest that a failover may take after a process exits. Raft's own
// timeouts cannot meet this limit, so the nodes must trigger the election early.
const maxCrashFailover = 800 * time.Millisecond

// fastFailover kills owners and checks the failover time.
func (p *simDriver) fastFailover() error {
	loc, err := p.formAndLocate("Probe/0")
	if err != nil {
		return err
	}
	p.startReadersAndWriters(loc.object, scenarioNodes()...)
	for range 4 {
		if loc, err = p.locate(loc.object); err != nil {
			return err
		}
		p.crash(loc.owner, false)
		began := time.Now()
		if err := p.awaitNewOwner(loc.shard, loc.owner, maxCrashFailover); err != nil {
			return err
		}
		p.logf("failover took %v", time.Since(began))
		p.start(loc.owner)
		if err := p.healAndSettle(scenarioNodes()); err != nil {
			return err
		}
	}
	return nil
}

// ownerDiskHang hangs the disks of otherwise healthy owners.
func (p *simDriver) ownerDiskHang() error {
	const limit = 3 * time.Second
	loc, err := p.formAndLocate("Probe/0")
	if err != nil {
		return err
	}
	p.startReadersAndWriters(loc.object, scenarioNodes()...)
	for range 2 {
		if loc, err = p.locate(loc.object); err != nil {
			return err
		}
		time.Sleep(p.between(100*time.Millisecond, 400*time.Millisecond))
		end := p.hangDisk(loc.owner)
		err := p.awaitNewOwner(loc.shard, loc.owner, limit)
		time.Sleep(p.between(0+1, 500*time.Millisecond))
		end()
		if err != nil {
			return err
		}
		time.Sleep(time.Second)
	}
	return nil
}

// snapshotPowerLoss lets a replica fall behind until it needs a snapshot. The replica then loses
// power at a random fsync while it installs the snapshot.
func (p *simDriver) snapshotPowerLoss() error {
	const syncs = 6
	loc, err := p.formAndLocate("Probe/0")
	if err != nil {
		return err
	}
	p.startReadersAndWriters(loc.object, scenarioNodes()...)
	for range 3 {
		if loc, err = p.locate(loc.object); err != nil {
			return err
		}
		behind := loc.others[p.sim.Random.IntN(len(loc.others))]
		p.logf("%s is cut off", behind)
		p.setLinks(behind, cutOff, cutOff)
		time.Sleep(3 * time.Second)
		at := p.sim.Random.IntN(syncs)
		fired := p.sim.Node(behind).Disk.HangAfter("snapshots", at)
		p.sim.Heal()
		timer := time.NewTimer(5 * time.Second)
		select {
		case <-fired:
			p.logf("%s loses its power at sync %d of a snapshot", behind, at)
		case <-timer.C:
			p.logf("%s gets no snapshot", behind)
		}
		timer.Stop()
		p.crash(behind, true)
		p.start(behind)
		if err := p.checkReplicasOpen(behind); err != nil {
			return err
		}
		if err := p.healAndSettle(scenarioNodes()); err != nil {
			return err
		}
	}
	return nil
}

// checkReplicasOpen waits for a node to start and checks that all its replicas opened.
func (p *simDriver) checkReplicasOpen(name string) error {
	n := p.sim.Node(name)
	if err := n.Wait(time.Minute); err != nil {
		return fmt.Errorf("node %s: %w", name, err)
	}
	for _, shard := range n.Internals().Cluster.Status().Shards {
		if shard.Stopped != nil {
			return fmt.Errorf("%s: shard %d: %w", name, shard.Shard, shard.Stopped)
		}
	}
	return nil
}

// newNotes returns an object that stores notes and sends them to its sockets.
//
//	GET /              a socket, with ?as=NAME
//	POST /note?text=T  sends T to all sockets, or with &to=NAME to one
func newNotes(_ context.Context, state actor.State) (http.Handler, error) {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q, ctx := r.URL.Query(), r.Context()
		var err error
		if r.Method == http.MethodGet {
			_, err = state.AcceptSocket(w, r, actor.SocketOptions{Tags: []string{q.Get("as")}})
		} else {
			var to []actor.Socket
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
	received int        // how many of the sent notes have arrived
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

// ownerAndGatewayCrash crashes the object's owner and the gateway of client ada at the same time.
// Client bob uses another gateway and receives nothing, so his notes stay unacknowledged. The
// object therefore retains old broadcast notes, but not old notes that went only to ada. When ada
// resumes her session, she must still receive her notes without gaps.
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
