package wire

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// muxVersion is the newest form of what nodes say to each other about Raft
// groups. It stands in the hello; frames, messages and answers follow it.
const muxVersion = 1

// Bounds of the wire.
const (
	// MaxFrameBytes bounds a frame. A larger message is cut into several, so that
	// other groups get their turn in between.
	MaxFrameBytes = 256 << 10
	// MaxMessageBytes bounds a message of several frames.
	MaxMessageBytes = 64 << 20
	// MaxOpenMessages bounds the messages of one connection of which some frames
	// have been sent and some not.
	MaxOpenMessages = 16
	// MaxHeartbeats bounds the heartbeats in a frame.
	MaxHeartbeats = 1024
	// MaxHelloBytes bounds the first frame of a connection.
	MaxHelloBytes = 256
	// FrameOverhead bounds the bytes of a frame of a message that are not message.
	FrameOverhead = 4 + 1 + 8 + 5*binary.MaxVarintLen64
)

// ErrFrame ends a connection whose peer says something that this node does
// not understand.
var ErrFrame = errors.New("cluster: raft connection: not what a peer says")

// GroupID names a Raft group among nodes: 0 is the control group, 1 and up are
// the shards from 0.
type GroupID uint32

const (
	// ControlGroup is the group that agrees on the cluster's table.
	ControlGroup GroupID = 0

	// GroupCount is how many groups there can be.
	GroupCount = placement.MaxShards + 1
)

// ShardGroup returns the group of a shard.
func ShardGroup(shard placement.ShardID) GroupID { return GroupID(shard) + 1 }

// Shard returns the shard of the group, if it is not the control group.
func (g GroupID) Shard() (placement.ShardID, bool) {
	return placement.ShardID(g) - 1, g != ControlGroup
}

// LaneUse says what a connection carries.
type LaneUse byte

// Uses of connections.
const (
	LaneControl  LaneUse = 1 // heartbeats, votes, tickets
	LaneAppends  LaneUse = 2
	LaneSnapshot LaneUse = 3 // one snapshot
	LanePeer     LaneUse = 4 // calls between nodes, one at a time
)

// Hello is the first frame of a connection: who dialled, whom it means, and
// what for. Its form is fixed for all versions: version, use, name, directory,
// name; both names have a length byte.
type Hello struct {
	Use       LaneUse
	Node      string
	Directory replica.DirectoryID
	Means     string
}

// AppendHello adds the first frame of a connection to dst.
func AppendHello(dst []byte, h Hello) []byte {
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0, muxVersion, byte(h.Use), byte(len(h.Node)))
	dst = append(dst, h.Node...)
	dst = append(dst, h.Directory[:]...)
	dst = append(dst, byte(len(h.Means)))
	dst = append(dst, h.Means...)
	return EndFrame(dst, start)
}

// DecodeHello reads a hello of this version.
func DecodeHello(data []byte) (Hello, error) {
	r := codec.NewReader(data)
	version, use := r.Byte(), LaneUse(r.Byte())
	if r.Failed() || version != muxVersion {
		return Hello{}, fmt.Errorf("cluster: hello of version %d: %w", version, codec.ErrUnknownVersion)
	}
	h := Hello{Use: use, Node: string(r.Next(int(r.Byte())))}
	copy(h.Directory[:], r.Next(len(h.Directory)))
	h.Means = string(r.Next(int(r.Byte())))
	if !r.Done() || h.Use < LaneControl || h.Use > LanePeer {
		return Hello{}, fmt.Errorf("%w: hello of %d bytes", ErrFrame, len(data))
	}
	if err := errors.Join(replica.ValidateName(h.Node), replica.ValidateName(h.Means)); err != nil {
		return Hello{}, fmt.Errorf("%w: hello: %w", ErrFrame, err)
	}
	return h, nil
}

// FrameKind says what is in a frame.
type FrameKind byte

// Kinds of frames.
const (
	FrameMessage    FrameKind = 1 // address, ID, a whole message
	FrameFirst      FrameKind = 2 // address, ID, bytes of the whole message, its beginning
	FrameMore       FrameKind = 3 // address, ID, the next bytes
	FrameHeartbeats FrameKind = 4 // count, then address, ID and term of each
	frameAnswers    FrameKind = 5 // count, then ID and answer of each
)

// Address says from which replica to which one a frame goes. Node and
// directory of the sender are the hello's, the receiver's node is this one.
type Address struct {
	Group     GroupID
	Directory replica.DirectoryID // the receiver's
	To        uint64              // the receiver's number
	From      uint64              // the sender's number
}

// Frame is a decoded frame of a message. IDs are unique on a connection.
type Frame struct {
	Kind    FrameKind
	Address Address
	ID      uint64
	Total   uint64 // of a FrameFirst: bytes of the message
	Body    []byte // aliases the frame
}

// Heartbeat is one of a FrameHeartbeats.
type Heartbeat struct {
	Address Address
	ID      uint64
	Term    uint64
}

// BeginFrame adds the head of a frame, whose length EndFrame fills in.
func BeginFrame(dst []byte, kind FrameKind) []byte {
	return append(dst, 0, 0, 0, 0, byte(kind))
}

// EndFrame completes the frame that begins at start.
func EndFrame(dst []byte, start int) []byte {
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst
}

// AppendAddress adds an address to dst.
func AppendAddress(dst []byte, a Address) []byte {
	dst = binary.AppendUvarint(dst, uint64(a.Group))
	dst = append(dst, a.Directory[:]...)
	dst = binary.AppendUvarint(dst, a.To)
	return binary.AppendUvarint(dst, a.From)
}

func readAddress(r *codec.Reader) Address {
	group := r.Uvarint()
	if group >= GroupCount {
		r.Fail()
		return Address{}
	}
	a := Address{Group: GroupID(group)}
	copy(a.Directory[:], r.Next(len(a.Directory)))
	a.To, a.From = r.Uvarint(), r.Uvarint()
	return a
}

// DecodeFrame reads what a frame of a message has in front of the message.
func DecodeFrame(data []byte) (Frame, error) {
	r := codec.NewReader(data)
	f := Frame{Kind: FrameKind(r.Byte())}
	f.Address, f.ID = readAddress(&r), r.Uvarint()
	if f.Kind == FrameFirst {
		f.Total = r.Uvarint()
	}
	f.Body = r.Rest()
	if r.Failed() || f.Kind > FrameMore || f.Kind < FrameMessage || f.Total > MaxMessageBytes {
		return Frame{}, fmt.Errorf("%w: frame of kind %d with %d bytes", ErrFrame, f.Kind, len(data))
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
	r := codec.NewReader(data)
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
		return dst[:0], fmt.Errorf("%w: heartbeats in %d bytes", ErrFrame, len(data))
	}
	return dst, nil
}

// ReadFrame reads one frame of at most limit bytes into buf, or into a new
// buffer where buf is too small.
func ReadFrame(r *bufio.Reader, buf []byte, limit int) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return buf[:0], err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n == 0 || n > uint32(limit) {
		return buf[:0], fmt.Errorf("%w: frame of %d bytes", ErrFrame, n)
	}
	if int(n) > cap(buf) {
		buf = make([]byte, n)
	}
	buf = buf[:n]
	_, err := io.ReadFull(r, buf)
	return buf, err
}
