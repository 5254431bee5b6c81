package wire

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/internal/field"
	"github.com/holdfast-dev/holdfast/placement"
)

// muxVersion is the protocol version, sent in the hello.
const muxVersion = 1

// Protocol limits.
const (
	// MaxFrameBytes limits a frame. Larger messages are split, so they do not delay other groups.
	MaxFrameBytes = 256 << 10
	// MaxMessageBytes limits a message of several frames.
	MaxMessageBytes = 64 << 20
	// MaxOpenMessages limits the partly sent messages on one connection.
	MaxOpenMessages = 16
	// MaxHeartbeats limits the heartbeats in a frame.
	MaxHeartbeats = 1024
	// MaxHelloBytes limits the first frame of a connection.
	MaxHelloBytes = 256
	// FrameOverhead is the maximum size of a message frame's header.
	FrameOverhead = 4 + 1 + 8 + 5*binary.MaxVarintLen64
)

// ErrProtocol means that the peer sent invalid data. The connection must be closed.
var ErrProtocol = errors.New("cluster: raft connection: protocol error")

// GroupID identifies a Raft group: 0 is the control group, and n+1 is shard n.
type GroupID uint32

const (
	// ControlGroup replicates the cluster table.
	ControlGroup GroupID = 0

	// GroupCount is the maximum number of groups.
	GroupCount = placement.MaxShards + 1
)

// ShardGroup returns the group of a shard.
func ShardGroup(shard placement.ShardID) GroupID { return GroupID(shard) + 1 }

// Shard returns the shard of the group, if it is not the control group.
func (g GroupID) Shard() (placement.ShardID, bool) {
	return placement.ShardID(g) - 1, g != ControlGroup
}

// ConnKind is the type of traffic on a connection.
type ConnKind byte

// Kinds of connections.
const (
	ConnControl  ConnKind = 1 // heartbeats, votes, tickets
	ConnAppends  ConnKind = 2
	ConnSnapshot ConnKind = 3 // one snapshot
	ConnRequests ConnKind = 4 // requests of package peerrpc
)

// Hello is the first frame of a connection. Its layout is the same in all versions: version, kind,
// sender's node, sender's directory, target node. Each node name has a length byte.
type Hello struct {
	Kind      ConnKind
	Node      string
	Directory replica.DirectoryID
	Target    string
}

// AppendHello adds the first frame of a connection to dst.
func AppendHello(dst []byte, h Hello) []byte {
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0, muxVersion, byte(h.Kind), byte(len(h.Node)))
	dst = append(dst, h.Node...)
	dst = append(dst, h.Directory[:]...)
	dst = append(dst, byte(len(h.Target)))
	dst = append(dst, h.Target...)
	return EndFrame(dst, start)
}

// DecodeHello decodes a Hello frame. It fails if the peer uses another protocol version.
func DecodeHello(data []byte) (Hello, error) {
	r := field.NewReader(data)
	version, kind := r.Byte(), ConnKind(r.Byte())
	if r.Failed() || version != muxVersion {
		return Hello{}, fmt.Errorf("cluster: hello of version %d: %w", version, codec.ErrUnknownVersion)
	}
	h := Hello{Kind: kind, Node: string(r.Fixed(int(r.Byte())))}
	copy(h.Directory[:], r.Fixed(len(h.Directory)))
	h.Target = string(r.Fixed(int(r.Byte())))
	if !r.Done() || h.Kind < ConnControl || h.Kind > ConnRequests {
		return Hello{}, fmt.Errorf("%w: hello of %d bytes", ErrProtocol, len(data))
	}
	if err := errors.Join(replica.ValidateName(h.Node), replica.ValidateName(h.Target)); err != nil {
		return Hello{}, fmt.Errorf("%w: hello: %w", ErrProtocol, err)
	}
	return h, nil
}

// FrameKind is the type of a frame.
type FrameKind byte

// Kinds of frames.
const (
	FrameMessage    FrameKind = 1 // address, ID, a whole message
	FrameFirst      FrameKind = 2 // address, ID, total message size, first fragment
	FrameMore       FrameKind = 3 // address, ID, next fragment
	FrameHeartbeats FrameKind = 4 // count, then address, ID and term of each
	frameResponses  FrameKind = 5 // count, then ID and response of each
)

// ReplicaRoute identifies a frame's source and destination replicas. It omits the node names, which
// are known from the connection's Hello.
type ReplicaRoute struct {
	Group     GroupID
	Directory replica.DirectoryID // the receiver's data directory
	To        uint64              // the receiver's replica number
	From      uint64              // the sender's replica number
}

// Frame is a decoded frame of a message. IDs are unique on a connection.
type Frame struct {
	Kind    FrameKind
	Address ReplicaRoute
	ID      uint64
	Total   uint64 // message size; FrameFirst only
	Body    []byte // aliases the frame
}

// Heartbeat is one element of a FrameHeartbeats.
type Heartbeat struct {
	Address ReplicaRoute
	ID      uint64
	Term    uint64
}

// BeginFrame appends a frame header. EndFrame fills in the length.
func BeginFrame(dst []byte, kind FrameKind) []byte {
	return append(dst, 0, 0, 0, 0, byte(kind))
}

// EndFrame completes the frame that begins at start.
func EndFrame(dst []byte, start int) []byte {
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst
}

// AppendAddress adds an address to dst.
func AppendAddress(dst []byte, a ReplicaRoute) []byte {
	dst = binary.AppendUvarint(dst, uint64(a.Group))
	dst = append(dst, a.Directory[:]...)
	dst = binary.AppendUvarint(dst, a.To)
	return binary.AppendUvarint(dst, a.From)
}

func readAddress(r *field.Reader) ReplicaRoute {
	group := r.Uvarint()
	if group >= GroupCount {
		r.Fail()
		return ReplicaRoute{}
	}
	a := ReplicaRoute{Group: GroupID(group)}
	copy(a.Directory[:], r.Fixed(len(a.Directory)))
	a.To, a.From = r.Uvarint(), r.Uvarint()
	return a
}

// DecodeFrame decodes the header of a message frame.
func DecodeFrame(data []byte) (Frame, error) {
	r := field.NewReader(data)
	f := Frame{Kind: FrameKind(r.Byte())}
	f.Address, f.ID = readAddress(&r), r.Uvarint()
	if f.Kind == FrameFirst {
		f.Total = r.Uvarint()
	}
	f.Body = r.Rest(field.NoLimit)
	if r.Failed() || f.Kind > FrameMore || f.Kind < FrameMessage || f.Total > MaxMessageBytes {
		return Frame{}, fmt.Errorf("%w: frame of kind %d with %d bytes", ErrProtocol, f.Kind, len(data))
	}
	return f, nil
}

// AppendHeartbeat adds a heartbeat to the frame in dst.
func AppendHeartbeat(dst []byte, h Heartbeat) []byte {
	dst = AppendAddress(dst, h.Address)
	dst = binary.AppendUvarint(dst, h.ID)
	return binary.AppendUvarint(dst, h.Term)
}

// DecodeHeartbeats adds the heartbeats of a frame to dst.
func DecodeHeartbeats(dst []Heartbeat, data []byte) ([]Heartbeat, error) {
	r := field.NewReader(data)
	if kind := FrameKind(r.Byte()); kind != FrameHeartbeats {
		r.Fail()
	}
	count := r.Uvarint()
	if count > MaxHeartbeats {
		r.Fail()
	}
	for i := uint64(0); i < count && !r.Failed(); i++ {
		dst = append(dst, Heartbeat{Address: readAddress(&r), ID: r.Uvarint(), Term: r.Uvarint()})
	}
	if !r.Done() {
		return dst[:0], fmt.Errorf("%w: heartbeats in %d bytes", ErrProtocol, len(data))
	}
	return dst, nil
}

// ReadFrame reads one frame, and fails if the frame exceeds the size limit. It reuses buf if that
// is large enough, and otherwise allocates a new buffer.
func ReadFrame(r *bufio.Reader, buf []byte, limit int) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return buf[:0], err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n == 0 || n > uint32(limit) {
		return buf[:0], fmt.Errorf("%w: frame of %d bytes", ErrProtocol, n)
	}
	if int(n) > cap(buf) {
		buf = make([]byte, n)
	}
	buf = buf[:n]
	_, err := io.ReadFull(r, buf)
	return buf, err
}
