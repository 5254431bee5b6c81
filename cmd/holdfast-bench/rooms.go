package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/holdfast-bench/internal/players"
	"github.com/holdfast-dev/holdfast/docs/examples/gameloop"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

const gameNode = "cmd/holdfast-bench/gamenode"

// The workload, and the conditions under which a server counts as holding it.
const (
	playersPerRoom = 4
	tickInterval   = 50 * time.Millisecond
	maxJitter      = 10 * time.Millisecond // p99 of the difference between tickInterval and the time between two ticks
	minRateShare   = 0.95                  // of the nominal rates of ticks and inputs
	maxBacklog     = 5                     // inputs of a player that the room has not applied yet
)

// Parameters of the search for the highest number of rooms.
const (
	firstRooms      = 100
	roomsResolution = 1.06 // the search ends when its bounds are within this factor
	roomsSettle     = 700 * time.Millisecond
	joinTimeout     = 10 * time.Second
	// settleSlices is how many slices are not measured after the number of rooms has changed. Colyseus
	// has high jitter for up to 14 s after rooms were added, and an overloaded node has a backlog of inputs.
	settleSlices = 6
)

// gameServer is a server whose rooms are measured.
type gameServer struct {
	*process

	name     string
	protocol players.Protocol
	// seats creates a room and returns the URL of each player's socket.
	seats func(ctx context.Context, room int) ([]string, error)
}

// measureRooms finds how many rooms each server holds on one CPU. Colyseus cannot use more than
// one per process, and the players need the others.
func measureRooms(ctx context.Context, o options, dir string, t *resultTable) error {
	t.other = "colyseus"
	held := make(map[string]float64)
	for _, row := range []string{"colyseus", "go", "bare", "js"} {
		if !slices.Contains(strings.Split(o.roomRows, ","), row) {
			continue
		}
		rooms, err := roomCapacity(ctx, o, dir, row)
		if err != nil {
			return fmt.Errorf("rooms of %s: %w", row, err)
		}
		held[row] = float64(rooms)
		if server := map[string]string{"go": "Go class", "js": "JavaScript class", "bare": "bare loop (upper limit)"}[row]; server != "" {
			goal := cmp.Or(map[string]string{"go": ">= 2.00"}[row], "-")
			r := ratioRow("rooms on one CPU with p99 jitter < 10 ms, "+server, held[row], held["colyseus"], goal)
			if r.ratio = roundedDown(held[row] / held["colyseus"]); held["colyseus"] == 0 {
				r.other, r.ratio = "-", "-"
			}
			t.add(r)
		}
	}
	return nil
}

func roomCapacity(ctx context.Context, o options, dir, row string) (rooms int, err error) {
	cpu, others, err := players.SplitCPUs()
	if err != nil {
		return 0, err
	}
	server, err := startGameServer(ctx, o, dir, row, []string{"--cpu-list", strconv.Itoa(cpu)})
	if err != nil {
		return 0, err
	}
	pool, err := players.NewPool(server.protocol, others)
	if err != nil {
		return 0, errors.Join(err, server.kill())
	}
	defer func() {
		err = errors.Join(err, server.kill())
		pool.Close()
	}()
	load := &roomLoad{server: server, pool: pool, slice: o.slice, profiles: o.cluster.profiles}
	if o.rooms > 0 {
		if step, err := load.try(ctx, o.rooms); err != nil || step.failure != "" {
			return 0, err
		}
		return o.rooms, nil
	}
	return searchRooms(func(rooms int) (roomStep, error) { return load.try(ctx, rooms) })
}

// startGameServer starts the server of a row under taskset, with the given arguments.
func startGameServer(ctx context.Context, o options, dir, row string, taskset []string) (*gameServer, error) {
	if row == "colyseus" {
		p, err := start(ctx, []string{"NODE_ENV=production"}, "taskset", append(taskset, "node", filepath.Join(o.colyseus, "server.js"))...)
		if err != nil {
			return nil, err
		}
		seats := func(ctx context.Context, _ int) ([]string, error) { return colyseusSeats(ctx, p.httpAddr) }
		return &gameServer{process: p, name: row, protocol: colyseusProtocol{}, seats: seats}, nil
	}
	if row == "bare" {
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		// Like a busy node, the baseline trades memory for fewer garbage collections.
		p, err := start(ctx, []string{"GOGC=800"}, "taskset", append(taskset, self, roleRooms)...)
		if err != nil {
			return nil, err
		}
		return newJSONGameServer(p, row, "GoRoom"), nil
	}
	data, err := os.MkdirTemp(dir, "data-")
	if err != nil {
		return nil, err
	}
	class, args := "GoRoom", slices.Concat(taskset, []string{o.holdfast}, nodeFlags(data))
	if row == "js" {
		script, err := packProject(ctx, dir, "game")
		if err != nil {
			return nil, err
		}
		class, args = "JSRoom", append(args, "--script", script)
	}
	p, err := start(ctx, nil, "taskset", args...)
	if err != nil {
		return nil, err
	}
	return newJSONGameServer(p, row, class), nil
}

// newJSONGameServer describes a server that has Holdfast's URLs and the protocol of package gameloop.
func newJSONGameServer(p *process, row, class string) *gameServer {
	seats := func(_ context.Context, room int) (urls []string, _ error) {
		for player := range playersPerRoom {
			urls = append(urls, "http://"+p.httpAddr+playerPath(class, room, player))
		}
		return urls, nil
	}
	return &gameServer{process: p, name: row, protocol: holdfastProtocol{}, seats: seats}
}

func playerPath(class string, room, player int) string {
	return fmt.Sprintf("/objects/%s/room-%d?player=p%d", class, room, player)
}

// roomStep is the result of running a number of rooms.
type roomStep struct {
	failure string  // why the server does not hold the rooms, or ""
	cpu     float64 // the server's use of its CPU, from 0 to 1
}

// searchRooms raises the number of rooms until a step fails, and then bisects. A step fails only if
// it fails twice in a row, so that a single disturbance does not end the search.
func searchRooms(try func(rooms int) (roomStep, error)) (held int, err error) {
	failed := 0
	for rooms := firstRooms; rooms > held; {
		step, err := try(rooms)
		if err == nil && step.failure != "" {
			step, err = try(rooms)
		}
		if err != nil {
			return 0, err
		}
		if step.failure == "" {
			held = rooms
		} else {
			failed = rooms
		}
		switch {
		case failed == 0: // aim at a fully used CPU
			rooms = int(float64(rooms) * min(4, max(1.25, 1/step.cpu)))
		case float64(failed) <= float64(max(held, 10))*roomsResolution:
			return held, nil
		default:
			rooms = (held + failed) / 2
		}
	}
	return held, nil
}

// roomLoad holds the rooms of one server.
type roomLoad struct {
	server   *gameServer
	pool     *players.Pool
	slice    time.Duration
	profiles string // directory for CPU profiles, or ""

	rooms   [][]*players.Player
	created int // rooms so far; a room is never reused
}

// resize adds or removes rooms.
func (l *roomLoad) resize(ctx context.Context, rooms int) error {
	if len(l.rooms) >= rooms {
		l.leave(l.rooms[rooms:])
		l.rooms = l.rooms[:rooms]
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	added, first := make([][]*players.Player, rooms-len(l.rooms)), l.created
	l.created += len(added)
	err := forEach(ctx, len(added), func(i int) error {
		urls, err := l.server.seats(ctx, first+i)
		for _, url := range urls {
			player, err := l.pool.Join(ctx, url)
			if err != nil {
				return err
			}
			added[i] = append(added[i], player)
		}
		return err
	})
	if err != nil {
		l.leave(added)
		return err
	}
	l.rooms = append(l.rooms, added...)
	return nil
}

func (l *roomLoad) leave(rooms [][]*players.Player) {
	for _, player := range slices.Concat(rooms...) {
		l.pool.Leave(player)
	}
}

// try runs the given number of rooms for one slice, and prints the result to standard error.
func (l *roomLoad) try(ctx context.Context, rooms int) (roomStep, error) {
	settle := roomsSettle
	if rooms != len(l.rooms) {
		settle += settleSlices * l.slice
	}
	if err := l.resize(ctx, rooms); err != nil {
		fmt.Fprintf(os.Stderr, "%-8s %5d rooms: %v\n", l.server.name, rooms, err)
		return roomStep{failure: err.Error()}, context.Cause(ctx)
	}
	retry.Sleep(ctx, settle)
	l.pool.Sample(0)
	meter, profiled := startMeter(processCluster{l.server.process}), func() error { return nil }
	if l.server.adminAddr != "" {
		profiled = startProfile(ctx, l.server.process, l.profiles, fmt.Sprintf("rooms-%s-%d", l.server.name, rooms), l.slice)
	}
	retry.Sleep(ctx, l.slice)
	serverCPU, ownCPU, err := meter.per(1)
	s := l.pool.Sample(2 * tickInterval)
	if err := errors.Join(err, profiled(), context.Cause(ctx)); err != nil {
		return roomStep{}, err
	}
	if s.Players < rooms*playersPerRoom {
		return roomStep{}, fmt.Errorf("%d of %d players are connected: %w", s.Players, rooms*playersPerRoom, s.Err)
	}
	jitter, rate, failure := judgeRooms(s)
	step := roomStep{failure: failure, cpu: serverCPU.Seconds() / s.Length.Seconds()}
	fmt.Fprintf(os.Stderr, "%-8s %5d rooms: p99 jitter %8s, %.1f Hz, backlog %d, CPU %3.0f%% (players %3.0f%%) %s\n",
		l.server.name, rooms, duration(jitter), rate, s.Backlog, 100*step.cpu, 100*ownCPU.Seconds()/s.Length.Seconds(), failure)
	return step, nil
}

// judgeRooms returns the p99 jitter, the tick rate in Hz, and the condition that the sample violates, if any.
func judgeRooms(s players.Sample) (jitter time.Duration, rate float64, failure string) {
	jitters := make([]time.Duration, len(s.Gaps))
	for i, gap := range s.Gaps {
		jitters[i] = (gap - tickInterval).Abs()
	}
	playerSeconds := float64(s.Players) * s.Length.Seconds()
	jitter, rate = quantile(jitters, 0.99), float64(len(s.Gaps))/playerSeconds
	switch {
	case jitter >= maxJitter:
		failure = "too much jitter"
	case rate*tickInterval.Seconds() < minRateShare:
		failure = "too few ticks"
	case float64(s.Inputs)*players.InputInterval.Seconds() < minRateShare*playerSeconds:
		failure = "the players are overloaded"
	case s.Backlog > maxBacklog:
		failure = "inputs are applied late"
	}
	return jitter, rate, failure
}

// direction returns the input number seq of a player, who always moves and turns twice a second.
func direction(seq int) (dx, dy int) { return seq/5%2*2 - 1, seq/10%2*2 - 1 }

// holdfastProtocol is the JSON format of package gameloop.
type holdfastProtocol struct{}

// AppendInput implements players.Protocol.
func (holdfastProtocol) AppendInput(b []byte, seq int) ([]byte, bool) {
	dx, dy := direction(seq)
	return fmt.Appendf(b, `{"dx":%d,"dy":%d,"seq":%d}`, dx, dy, seq), false
}

// Receive implements players.Protocol.
func (holdfastProtocol) Receive([]byte) (tick bool, reply []byte) { return true, nil }

// Applied implements players.Protocol.
func (holdfastProtocol) Applied(tick []byte, url string) (seq int, ok bool) {
	var world gameloop.World
	_, name, _ := strings.Cut(url, "?player=")
	if json.Unmarshal(tick, &world) != nil || world.Players[name] == nil {
		return 0, true
	}
	return world.Players[name].Seq, true
}

// colyseusProtocol is the part of Colyseus's wire protocol that a player needs.
type colyseusProtocol struct{}

// The first byte of a Colyseus message.
const (
	colyseusJoin  = 10
	colyseusData  = 13
	colyseusPatch = 15
)

// AppendInput implements players.Protocol. The message type and the input are in MessagePack.
func (colyseusProtocol) AppendInput(b []byte, seq int) ([]byte, bool) {
	dx, dy := direction(seq)
	b = append(append(b, colyseusData), "\xa4move\x83"...)
	b = append(append(b, "\xa2dx"...), byte(dx))
	b = append(append(b, "\xa2dy"...), byte(dy))
	return binary.BigEndian.AppendUint32(append(b, "\xa3seq\xce"...), uint32(seq)), true
}

// Receive implements players.Protocol.
func (colyseusProtocol) Receive(message []byte) (tick bool, reply []byte) {
	if len(message) > 0 && message[0] == colyseusJoin {
		return false, message[:1]
	}
	return len(message) > 0 && message[0] == colyseusPatch, nil
}

// Applied implements players.Protocol. Patches are not decoded, so Colyseus is exempt from maxBacklog.
func (colyseusProtocol) Applied([]byte, string) (seq int, ok bool) { return 0, false }

// colyseusSeats creates a room through the matchmaker, and reserves its seats.
func colyseusSeats(ctx context.Context, address string) (urls []string, err error) {
	client := http.Client{Transport: new(http.Transport)}
	defer client.CloseIdleConnections()
	for method := "create/game"; len(urls) < playersPerRoom; {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/matchmake/"+method, strings.NewReader("{}"))
		if err != nil {
			return nil, err
		}
		response, err := client.Do(request)
		if err != nil {
			return nil, err
		}
		var seat struct {
			Error     string `json:"error"`
			SessionID string `json:"sessionId"`
			Room      struct {
				ProcessID string `json:"processId"`
				RoomID    string `json:"roomId"`
			} `json:"room"`
		}
		if err := errors.Join(json.NewDecoder(response.Body).Decode(&seat), response.Body.Close()); err != nil {
			return nil, fmt.Errorf("reserve a seat: %w", err)
		}
		if seat.Error != "" {
			return nil, fmt.Errorf("reserve a seat: %s", seat.Error)
		}
		method = "joinById/" + seat.Room.RoomID
		urls = append(urls, fmt.Sprintf("http://%s/%s/%s?sessionId=%s", address, seat.Room.ProcessID, seat.Room.RoomID, seat.SessionID))
	}
	return urls, nil
}
