package wire

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/internal/field"
)

// MaxAppendBytes limits the size of an append, unless it consists of a single larger entry. Raft
// itself limits only the number of entries.
const MaxAppendBytes = 4 << 20

// MessageKind is the type of a request. Its values are part of the protocol.
type MessageKind byte

// Kinds of messages.
const (
	MessageHeartbeat  MessageKind = 0 // sent in a FrameHeartbeats
	MessageAppend     MessageKind = 1
	MessageVote       MessageKind = 2
	MessagePreVote    MessageKind = 3
	MessageTicket     MessageKind = 4
	MessageTimeoutNow MessageKind = 5
	MessageSnapshot   MessageKind = 6
)

// flagHistory is set in the kind byte of a message that carries a term history.
const flagHistory = 0x80

// Message is a request from one replica to another. Kind determines which fields are used. Raft's
// RPC header is not sent. The receiver derives it from the hello and the frame address, so a
// message cannot claim to come from another node.
type Message struct {
	Kind    MessageKind
	Term    uint64
	Index   uint64 // previous log index for an append; otherwise the last index of the log or snapshot
	LogTerm uint64 // term of the entry at Index

	// History is the sender's encoded term history, or nil.
	History []byte

	Commit  uint64      // MessageAppend only
	Entries []*raft.Log // MessageAppend only

	Transfer bool   // MessageVote only: the leader asked for this election
	Ticket   uint64 // MessageTimeoutNow only

	Snapshot SnapshotHeader
}

// SnapshotHeader holds the fields specific to MessageSnapshot.
type SnapshotHeader struct {
	Version            raft.SnapshotVersion
	Configuration      []byte
	ConfigurationIndex uint64
}

// Size returns an upper bound on the encoded size.
func (m *Message) Size() int {
	n := 2 + 9*binary.MaxVarintLen64 + len(m.Snapshot.Configuration) + len(m.History)
	for _, entry := range m.Entries {
		n += entrySize(entry)
	}
	return n
}

func entrySize(entry *raft.Log) int {
	return 1 + 5*binary.MaxVarintLen64 + len(entry.Extensions) + len(entry.Data)
}

// AppendMessage adds a message to dst.
func AppendMessage(dst []byte, m *Message) []byte {
	if m.History != nil {
		dst = field.AppendBytes(append(dst, byte(m.Kind)|flagHistory), m.History)
	} else {
		dst = append(dst, byte(m.Kind))
	}
	dst = binary.AppendUvarint(dst, m.Term)
	dst = binary.AppendUvarint(dst, m.Index)
	dst = binary.AppendUvarint(dst, m.LogTerm)
	switch m.Kind {
	case MessageAppend:
		dst = binary.AppendUvarint(dst, m.Commit)
		dst = binary.AppendUvarint(dst, uint64(len(m.Entries)))
		for _, entry := range m.Entries {
			dst = appendEntry(dst, entry)
		}
	case MessageVote:
		var transfer byte
		if m.Transfer {
			transfer = 1
		}
		dst = append(dst, transfer)
	case MessageTimeoutNow:
		dst = binary.AppendUvarint(dst, m.Ticket)
	case MessageSnapshot:
		dst = binary.AppendUvarint(dst, uint64(m.Snapshot.Version))
		dst = binary.AppendUvarint(dst, m.Snapshot.ConfigurationIndex)
		dst = append(dst, m.Snapshot.Configuration...)
	default: // nothing more
	}
	return dst
}

func appendEntry(dst []byte, entry *raft.Log) []byte {
	dst = append(dst, byte(entry.Type))
	dst = binary.AppendUvarint(dst, entry.Index)
	dst = binary.AppendUvarint(dst, entry.Term)
	var at int64
	if !entry.AppendedAt.IsZero() {
		at = entry.AppendedAt.UnixNano()
	}
	dst = binary.AppendUvarint(dst, uint64(at))
	dst = binary.AppendUvarint(dst, uint64(len(entry.Extensions)))
	dst = append(dst, entry.Extensions...)
	dst = binary.AppendUvarint(dst, uint64(len(entry.Data)))
	return append(dst, entry.Data...)
}

// DecodeMessage decodes a message. The byte slices in the result share memory with the input.
func DecodeMessage(data []byte) (*Message, error) {
	r := field.NewReader(data)
	kind := r.Byte()
	m := &Message{Kind: MessageKind(kind &^ flagHistory)}
	if kind&flagHistory != 0 {
		if m.History = r.Bytes(field.NoLimit); len(m.History) == 0 {
			r.Fail()
		}
	}
	m.Term, m.Index, m.LogTerm = r.Uvarint(), r.Uvarint(), r.Uvarint()
	switch m.Kind {
	case MessageAppend:
		m.Commit = r.Uvarint()
		m.Entries = readEntries(&r)
	case MessageVote:
		transfer := r.Byte()
		m.Transfer = transfer == 1
		if transfer > 1 {
			r.Fail()
		}
	case MessagePreVote, MessageTicket: // nothing more
	case MessageTimeoutNow:
		m.Ticket = r.Uvarint()
	case MessageSnapshot:
		m.Snapshot.Version = raft.SnapshotVersion(r.Uvarint())
		m.Snapshot.ConfigurationIndex = r.Uvarint()
		m.Snapshot.Configuration = r.Rest(field.NoLimit)
		if m.Snapshot.Version < raft.SnapshotVersionMin || m.Snapshot.Version > raft.SnapshotVersionMax {
			r.Fail()
		}
	default:
		r.Fail()
	}
	if !r.Done() {
		return nil, fmt.Errorf("%w: message of kind %d with %d bytes", ErrProtocol, m.Kind, len(data))
	}
	return m, nil
}

func readEntries(r *field.Reader) []*raft.Log {
	count := r.Uvarint()
	// Each entry takes at least six bytes. Check the count before allocating.
	if count > uint64(r.Len())/6 {
		r.Fail()
		return nil
	}
	if count == 0 {
		return nil
	}
	logs := make([]raft.Log, count)
	entries := make([]*raft.Log, count)
	for i := range logs {
		l := &logs[i]
		l.Type = raft.LogType(r.Byte())
		l.Index, l.Term = r.Uvarint(), r.Uvarint()
		if at := r.Uvarint(); at != 0 {
			l.AppendedAt = time.Unix(0, int64(at))
		}
		if extensions := r.Bytes(field.NoLimit); len(extensions) > 0 {
			l.Extensions = extensions
		}
		if data := r.Bytes(field.NoLimit); len(data) > 0 {
			l.Data = data
		}
		if r.Failed() || l.Type > raft.LogConfiguration {
			r.Fail()
			return nil
		}
		entries[i] = l
	}
	return entries
}

// Request converts the message to a Raft request. peer is the sender's ID.
func (m *Message) Request(peer []byte) any {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: peer, Addr: peer}
	switch m.Kind {
	case MessageHeartbeat, MessageAppend:
		return &raft.AppendEntriesRequest{
			RPCHeader: header, Term: m.Term,
			PrevLogEntry: m.Index, PrevLogTerm: m.LogTerm, Entries: m.Entries, LeaderCommitIndex: m.Commit,
		}
	case MessageVote:
		return &raft.RequestVoteRequest{
			RPCHeader: header, Term: m.Term,
			LastLogIndex: m.Index, LastLogTerm: m.LogTerm, LeadershipTransfer: m.Transfer,
		}
	case MessagePreVote:
		return &raft.RequestPreVoteRequest{RPCHeader: header, Term: m.Term, LastLogIndex: m.Index, LastLogTerm: m.LogTerm}
	case MessageTimeoutNow:
		return &raft.TimeoutNowRequest{RPCHeader: header}
	case MessageSnapshot:
		return &raft.InstallSnapshotRequest{
			RPCHeader: header, SnapshotVersion: m.Snapshot.Version, Term: m.Term,
			LastLogIndex: m.Index, LastLogTerm: m.LogTerm,
			Configuration: m.Snapshot.Configuration, ConfigurationIndex: m.Snapshot.ConfigurationIndex,
		}
	default: // MessageTicket is handled by the transport
		return nil
	}
}

// IsHeartbeat reports whether an append is a heartbeat, which carries only a term.
func IsHeartbeat(r *raft.AppendEntriesRequest) bool {
	return r.Term != 0 && r.PrevLogEntry == 0 && r.PrevLogTerm == 0 && len(r.Entries) == 0 && r.LeaderCommitIndex == 0
}

// MessageOfAppend converts an append or heartbeat from Raft.
func MessageOfAppend(r *raft.AppendEntriesRequest) Message {
	if IsHeartbeat(r) {
		return Message{Kind: MessageHeartbeat, Term: r.Term}
	}
	return Message{
		Kind: MessageAppend, Term: r.Term, Index: r.PrevLogEntry, LogTerm: r.PrevLogTerm,
		Commit: r.LeaderCommitIndex, Entries: r.Entries,
	}
}

// FirstEntries returns as many entries as fit into one append. The first is always included.
func FirstEntries(entries []*raft.Log) []*raft.Log {
	total := 0
	for i, entry := range entries {
		total += entrySize(entry)
		if i > 0 && total > MaxAppendBytes {
			return entries[:i]
		}
	}
	return entries
}
