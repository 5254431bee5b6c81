package players

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// slots is the number of milliseconds over which the players' inputs are spread.
const slots = int(InputInterval / time.Millisecond)

// Pool runs the players of one server.
type Pool struct {
	// Immutable.
	protocol Protocol
	epoll    int
	stop     chan struct{}
	done     chan struct{}

	mu      sync.Mutex // guards the following fields and all players; held during a poll
	byFD    map[int32]*Player
	bySlot  [slots]map[*Player]struct{}
	joined  int
	sample  Sample
	began   time.Time
	scratch []byte
}

// Player is a WebSocket that sends inputs and receives ticks.
type Player struct {
	url      string // immutable
	fd, slot int
	partial  []byte // an incomplete frame
	tick     []byte // the last tick
	tickAt   time.Time
	seq      int
}

// SplitCPUs returns one CPU for a server, and the others that this process may use.
func SplitCPUs() (server int, others []int, err error) {
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return 0, nil, fmt.Errorf("list CPUs: %w", err)
	}
	var all []int
	for cpu := 0; len(all) < allowed.Count(); cpu++ {
		if allowed.IsSet(cpu) {
			all = append(all, cpu)
		}
	}
	if len(all) < 2 {
		return 0, nil, errors.New("the server and its players need a CPU each")
	}
	return all[0], all[1:], nil
}

// NewPool starts a pool whose thread runs on the given CPUs, or on any if there are none.
func NewPool(protocol Protocol, cpus []int) (*Pool, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create an epoll instance: %w", err)
	}
	p := &Pool{protocol: protocol, epoll: epoll, stop: make(chan struct{}), done: make(chan struct{}), byFD: make(map[int32]*Player)}
	for i := range p.bySlot {
		p.bySlot[i] = make(map[*Player]struct{})
	}
	pinned := make(chan error)
	go func() {
		defer close(p.done)
		runtime.LockOSThread() // never unlocked, so that the pinned thread ends with the goroutine
		pinned <- pin(cpus)
		p.run()
	}()
	if err := <-pinned; err != nil {
		p.Close()
		return nil, fmt.Errorf("pin the players to CPUs %v: %w", cpus, err)
	}
	return p, nil
}

func pin(cpus []int) error {
	if len(cpus) == 0 {
		return nil
	}
	var set unix.CPUSet
	for _, cpu := range cpus {
		set.Set(cpu)
	}
	return unix.SchedSetaffinity(0, &set)
}

// Close disconnects all players.
func (p *Pool) Close() {
	close(p.stop)
	<-p.done
	for _, player := range p.byFD {
		p.Leave(player)
	}
	_ = unix.Close(p.epoll)
}

// Join opens a WebSocket to the given HTTP URL and adds it to the pool.
func (p *Pool) Join(ctx context.Context, url string) (*Player, error) {
	fd, early, err := dial(ctx, url)
	if err != nil {
		return nil, fmt.Errorf("join a room: %w", err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	err = errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS_NEW, 1),
		unix.EpollCtl(p.epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)}),
	)
	if err != nil {
		return nil, fmt.Errorf("join a room: %w", errors.Join(err, unix.Close(fd)))
	}
	p.joined++
	player := &Player{url: url, fd: fd, slot: p.joined * 37 % slots} // the players of a room do not send together
	p.byFD[int32(fd)], p.bySlot[player.slot][player] = player, struct{}{}
	p.receiveLocked(player, early, time.Now())
	return player, nil
}

// dial performs the handshake. It returns a non-blocking socket, and the bytes that followed the response.
func dial(ctx context.Context, url string) (fd int, early []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, nil, err
	}
	request.Header = http.Header{
		"Connection": {"Upgrade"}, "Upgrade": {"websocket"}, "Sec-Websocket-Version": {"13"}, "Sec-Websocket-Key": {"aG9sZGZhc3QgcGxheWVycw=="},
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", request.URL.Host)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	if err := request.Write(conn); err != nil {
		return 0, nil, err
	}
	reader := bufio.NewReader(conn)
	response, err := http.ReadResponse(reader, request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusSwitchingProtocols {
		return 0, nil, errors.New(response.Status)
	}
	early, _ = reader.Peek(reader.Buffered())     // cannot fail
	raw, err := conn.(*net.TCPConn).SyscallConn() //nolint:errcheck // the network is TCP
	if err != nil {
		return 0, nil, err
	}
	closed := raw.Control(func(own uintptr) { fd, err = unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0) })
	return fd, early, errors.Join(closed, err)
}

// Leave disconnects a player.
func (p *Pool) Leave(player *Player) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sendLocked(player, opClose, []byte{0x03, 0xe8}) // code 1000
	p.removeLocked(player, nil)
}

func (p *Pool) removeLocked(player *Player, cause error) {
	if player.fd < 0 {
		return
	}
	p.sample.Err = cmp.Or(p.sample.Err, cause)
	delete(p.byFD, int32(player.fd))
	delete(p.bySlot[player.slot], player)
	_ = unix.Close(player.fd)
	player.fd = -1
}

// Sample returns the measurements since its previous call. A player that is overdue contributes
// its unfinished gap, so that a room that has stopped is noticed.
func (p *Pool) Sample(overdue time.Duration) Sample {
	p.mu.Lock()
	s, now := p.sample, time.Now()
	s.Length, s.Players = now.Sub(p.began), len(p.byFD)
	p.sample, p.began = Sample{Gaps: make([]time.Duration, 0, len(s.Gaps))}, now
	all := make([]Player, 0, s.Players) // copies, to decode their ticks without the lock
	for _, player := range p.byFD {
		if gap := now.Sub(player.tickAt); gap > overdue {
			s.Gaps = append(s.Gaps, gap)
		}
		all = append(all, Player{url: player.url, tick: slices.Clone(player.tick), seq: player.seq})
	}
	p.mu.Unlock()
	for _, player := range all {
		if applied, ok := p.protocol.Applied(player.tick, player.url); ok {
			s.Backlog = max(s.Backlog, player.seq-applied)
		}
	}
	return s
}

func (p *Pool) run() {
	events := make([]unix.EpollEvent, 4096)
	data, control := make([]byte, 64<<10), make([]byte, 64)
	input := make([]byte, 0, 128)
	for start, next := time.Now(), 0; ; {
		select {
		case <-p.stop:
			return
		default:
		}
		p.mu.Lock()
		ready, _ := unix.EpollWait(p.epoll, events, 0) // -1 if interrupted
		for _, event := range events[:max(ready, 0)] {
			p.readLocked(p.byFD[event.Fd], data, control)
		}
		due := int(time.Since(start) / time.Millisecond)
		for next = max(next, due-slots); next <= due; next++ { // Sample.Inputs reveals skipped slots
			for player := range p.bySlot[next%slots] {
				player.seq++
				p.sample.Inputs++
				message, isBinary := p.protocol.AppendInput(input, player.seq)
				opcode := byte(opText)
				if isBinary {
					opcode = opBinary
				}
				p.sendLocked(player, opcode, message)
			}
		}
		p.mu.Unlock()
		if wait := time.Until(start.Add(time.Duration(next) * time.Millisecond)); wait > 0 {
			_ = unix.Nanosleep(new(unix.NsecToTimespec(int64(wait))), nil)
		}
	}
}

func (p *Pool) readLocked(player *Player, data, control []byte) {
	n, controlBytes, _, _, err := unix.Recvmsg(player.fd, data, control, 0)
	switch {
	case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EINTR):
	case err != nil:
		p.removeLocked(player, fmt.Errorf("read a tick: %w", err))
	case n == 0:
		p.removeLocked(player, errors.New("the server closed a connection"))
	case controlBytes < unix.CmsgLen(16): // the kernel needs a moment to enable timestamps
		p.receiveLocked(player, data[:n], time.Now())
	default:
		stamp := control[unix.CmsgLen(0):]
		p.receiveLocked(player, data[:n], time.Unix(int64(binary.NativeEndian.Uint64(stamp)), int64(binary.NativeEndian.Uint64(stamp[8:]))))
	}
}

func (p *Pool) receiveLocked(player *Player, data []byte, at time.Time) {
	if len(player.partial) > 0 {
		data = append(player.partial, data...)
	}
	for {
		opcode, payload, rest, ok := cutFrame(data)
		if data = rest; !ok {
			break
		}
		switch opcode {
		case opPing:
			p.sendLocked(player, opPong, payload)
		case opClose:
			p.removeLocked(player, fmt.Errorf("the server closed a socket: %q", payload))
		case opText, opBinary:
			tick, reply := p.protocol.Receive(payload)
			if reply != nil {
				p.sendLocked(player, opBinary, reply)
			}
			if tick && !player.tickAt.IsZero() {
				p.sample.Gaps = append(p.sample.Gaps, at.Sub(player.tickAt))
			}
			if tick {
				player.tickAt, player.tick = at, append(player.tick[:0], payload...)
			}
		}
	}
	player.partial = append(player.partial[:0], data...)
}

func (p *Pool) sendLocked(player *Player, opcode byte, payload []byte) {
	if player.fd < 0 {
		return
	}
	p.scratch = appendFrame(p.scratch[:0], opcode, payload)
	if n, err := unix.Write(player.fd, p.scratch); n != len(p.scratch) {
		p.removeLocked(player, fmt.Errorf("send an input: %w", cmp.Or(err, errors.New("the socket buffer is full"))))
	}
}
