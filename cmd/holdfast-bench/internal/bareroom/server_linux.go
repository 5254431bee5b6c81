package bareroom

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"github.com/gorilla/websocket"
	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/docs/examples/gameloop"
)

// slots is the tick interval in milliseconds. The rooms are spread evenly over it.
const slots = 50

const fieldSize = 1000

// Server accepts the sockets of players. The path names the room, and the query the player.
type Server struct {
	// Immutable.
	epoll int
	stop  chan struct{}
	done  chan struct{}

	mu     sync.Mutex // guards the following fields and all rooms; held during a poll
	byPath map[string]*room
	bySlot [slots][]*room
	byFD   map[int32]seat
}

type room struct {
	world   gameloop.World
	sockets []int32
}

type seat struct {
	room   *room
	player *gameloop.Player
}

// NewServer starts a server, which the caller must close.
func NewServer() (*Server, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create an epoll instance: %w", err)
	}
	s := &Server{
		epoll: epoll, stop: make(chan struct{}), done: make(chan struct{}), byPath: make(map[string]*room), byFD: make(map[int32]seat),
	}
	go s.run()
	return s, nil
}

// Close stops all rooms and disconnects their players.
func (s *Server) Close() {
	close(s.stop)
	<-s.done
	s.mu.Lock()
	defer s.mu.Unlock()
	for fd := range s.byFD {
		s.removeLocked(fd)
	}
	_ = unix.Close(s.epoll)
}

// ServeHTTP implements http.Handler. If it fails, the player sees its connection close.
func (s *Server) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	socket, err := new(websocket.Upgrader).Upgrade(w, request, nil)
	if err != nil {
		return // Upgrade has sent the error
	}
	defer socket.Close()                                      //nolint:errcheck // the duplicate stays open
	raw, err := socket.NetConn().(syscall.Conn).SyscallConn() //nolint:errcheck // the network is TCP
	if err != nil {
		return
	}
	_ = raw.Control(func(own uintptr) {
		if fd, err := unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0); err == nil {
			s.join(int32(fd), request.URL.Path, request.URL.Query().Get("player"))
		}
	})
}

func (s *Server) join(fd int32, path, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.byPath[path]
	if r == nil {
		r = &room{world: gameloop.World{Players: make(map[string]*gameloop.Player)}}
		slot := len(s.byPath) % slots
		s.byPath[path], s.bySlot[slot] = r, append(s.bySlot[slot], r)
	}
	r.world.Players[name], r.sockets = new(gameloop.Player), append(r.sockets, fd)
	s.byFD[fd] = seat{r, r.world.Players[name]}
	if unix.EpollCtl(s.epoll, unix.EPOLL_CTL_ADD, int(fd), &unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLET, Fd: fd}) != nil {
		s.removeLocked(fd)
	}
}

func (s *Server) removeLocked(fd int32) {
	r := s.byFD[fd].room
	r.sockets = slices.DeleteFunc(r.sockets, func(other int32) bool { return other == fd })
	delete(s.byFD, fd)
	_ = unix.EpollCtl(s.epoll, unix.EPOLL_CTL_DEL, int(fd), nil) // Close would not suffice while ServeHTTP has the original
	_ = unix.Close(int(fd))
}

func (s *Server) run() {
	defer close(s.done)
	events, buffer := make([]unix.EpollEvent, 4096), make([]byte, 64<<10)
	for start, next := time.Now(), 0; ; {
		s.mu.Lock()
		ready, _ := unix.EpollWait(s.epoll, events, 0) // -1 if interrupted
		for _, event := range events[:max(ready, 0)] {
			s.readLocked(event.Fd, buffer)
		}
		for due := int(time.Since(start) / time.Millisecond); next <= due; next++ {
			for _, r := range s.bySlot[next%slots] {
				r.tick(buffer[:0])
			}
		}
		s.mu.Unlock()
		select {
		case <-s.stop:
			return
		case <-time.After(time.Until(start.Add(time.Duration(next) * time.Millisecond))):
		}
	}
}

// readLocked applies a player's inputs. It relies on the players to write whole frames of at most
// 125 bytes, and disconnects a player at anything but a text frame.
func (s *Server) readLocked(fd int32, buffer []byte) {
	const headerBytes, maskAt = 6, 2
	n, err := transfer(unix.SYS_RECVFROM, fd, buffer)
	if errors.Is(err, unix.EAGAIN) {
		return
	}
	for data := buffer[:n]; len(data) >= headerBytes && data[0]&0x0f == websocket.TextMessage; {
		end := min(headerBytes+int(data[1]&0x7f), len(data))
		payload := data[headerBytes:end]
		for i := range payload {
			payload[i] ^= data[maskAt+i%4]
		}
		if json.Unmarshal(payload, &s.byFD[fd].player.Input) != nil {
			break
		}
		if data = data[end:]; len(data) == 0 {
			return
		}
	}
	s.removeLocked(fd)
}

// tick moves the players and sends them the world. It encodes the frame in the given buffer.
func (r *room) tick(frame []byte) {
	const finalText, maxShort = 0x80 | websocket.TextMessage, 125
	if len(r.sockets) == 0 {
		return
	}
	r.world.Tick++
	for _, p := range r.world.Players {
		p.X, p.Y = (p.X+p.DX+fieldSize)%fieldSize, (p.Y+p.DY+fieldSize)%fieldSize
	}
	data, _ := json.Marshal(&r.world) // cannot fail for this type
	if len(data) <= maxShort {
		frame = append(frame, finalText, byte(len(data)))
	} else {
		frame = binary.BigEndian.AppendUint16(append(frame, finalText, maxShort+1), uint16(len(data)))
	}
	frame = append(frame, data...)
	for _, fd := range r.sockets {
		_, _ = transfer(unix.SYS_SENDTO, fd, frame) // the player notices a missing tick
	}
}

// transfer reads or writes without blocking, and bypasses the scheduler as the gateway does.
func transfer(call uintptr, fd int32, b []byte) (int, error) {
	//nolint:gosec // the pointer is converted in the call's argument list, as package unsafe requires
	n, _, errno := unix.RawSyscall6(call, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)),
		unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
