package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/field"
)

// This file has the formats of channels; see actor/channels/DESIGN.md.

// UpstreamBit is set in the socket number of an upstream socket, on which a gateway receives the updates
// of one channel.
const UpstreamBit = 1 << 62

// IsUpstream reports whether a socket has UpstreamBit.
func IsUpstream(id actor.SocketID) bool { return binary.BigEndian.Uint64(id[8:])&UpstreamBit != 0 }

// ErrBadChannelData reports a malformed subscription, update or report.
var ErrBadChannelData = errors.New("actor: invalid channel data")

func finishChannelData(r *field.Reader) error {
	if !r.Done() {
		return ErrBadChannelData
	}
	return nil
}

// Subscription is the subscription of a socket to a channel. Its As and Member are not empty.
type Subscription struct {
	actor.SubscribeOptions

	ID        uint64 // tells it from earlier subscriptions of the same name; below 2^53
	Publisher Target
	Channel   string
}

// AppendSubscriptions appends a list of subscriptions. An empty list has an empty encoding.
func AppendSubscriptions(dst []byte, all ...Subscription) []byte {
	for i := range all {
		s := &all[i]
		dst = append(binary.AppendUvarint(dst, s.ID), s.Publisher.ID[:]...)
		for _, text := range [...]string{s.Publisher.Class, s.Publisher.Name, s.Channel, s.As, s.Member, string(s.Presence)} {
			dst = field.AppendText(dst, text)
		}
		dst = appendFlag(appendPosition(dst, s.After), s.WatchPresence)
	}
	return dst
}

// DecodeSubscriptions is the inverse of AppendSubscriptions. The result does not alias data.
func DecodeSubscriptions(data []byte) (all []Subscription, err error) {
	r := field.NewReader(data)
	for r.Len() > 0 {
		s := Subscription{ID: r.Uvarint()}
		copy(s.Publisher.ID[:], r.Fixed(len(s.Publisher.ID)))
		for _, text := range [...]*string{&s.Publisher.Class, &s.Publisher.Name, &s.Channel, &s.As, &s.Member} {
			*text = r.Text(MaxTextBytes)
		}
		s.Presence = append(s.Presence, r.Bytes(MaxTextBytes)...)
		s.After, s.WatchPresence = readPosition(&r), readFlag(&r)
		all = append(all, s)
	}
	return all, finishChannelData(&r)
}

// UpdateKind is the type of a ChannelUpdate. It determines which fields are used.
type UpdateKind uint8

// The values are part of the wire and disk formats.
const (
	UpdatePublication UpdateKind = 1 // Message; with a history also Last, which is its position, and First
	UpdateState       UpdateKind = 2 // Message
	UpdatePresence    UpdateKind = 3 // Message, which is an actor.Presence as JSON
	UpdateExpel       UpdateKind = 4 // Members
	UpdateReadmit     UpdateKind = 5 // Members
	// UpdateSnapshot replaces all that the gateway knows of the channel. It has Last, First, Restored, History, the
	// expelled Members, and the state as Message unless there is none.
	UpdateSnapshot UpdateKind = 6
)

// ChannelUpdate is the Data of a FrameChannel.
type ChannelUpdate struct {
	Kind     UpdateKind
	Request  uint64 // the number of the message that a snapshot answers, or 0
	Last     actor.Position
	First    uint64          // offset of the oldest stored publication; Last.Offset+1 if there is none
	Restored uint64          // see ChannelHead
	History  []actor.Message // from First to Last
	Members  []string
	Message  actor.Message // zero if there is none
}

// Append appends the encoded update to dst.
func (u *ChannelUpdate) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(slices.Grow(dst, 32+len(u.Message.Data)), byte(u.Kind)), u.Request)
	dst = binary.AppendUvarint(binary.AppendUvarint(appendPosition(dst, u.Last), u.First), u.Restored)
	dst = binary.AppendUvarint(dst, uint64(len(u.History)))
	for _, m := range u.History {
		dst = field.AppendBytes(append(dst, byte(m.Kind)), m.Data)
	}
	return field.AppendBytes(append(AppendTexts(dst, u.Members), byte(u.Message.Kind)), u.Message.Data)
}

// DecodeChannelUpdate is the inverse of Append. Messages alias data.
func DecodeChannelUpdate(data []byte) (ChannelUpdate, error) {
	r := field.NewReader(data)
	u := ChannelUpdate{Kind: UpdateKind(r.Byte()), Request: r.Uvarint(), Last: readPosition(&r), First: r.Uvarint(), Restored: r.Uvarint()}
	for range r.Count(2) {
		u.History = append(u.History, readMessage(&r, false))
	}
	u.Members = ReadTexts(&r)
	u.Message = readMessage(&r, u.Kind >= UpdateExpel)
	stored := u.Kind == UpdateSnapshot || u.Last.Offset > 0
	if u.Kind < UpdatePublication || u.Kind > UpdateSnapshot || stored && (u.First == 0 || u.First > u.Last.Offset+1) ||
		u.Kind == UpdateSnapshot && uint64(len(u.History)) != u.Last.Offset+1-u.First {
		r.Fail()
	}
	return u, finishChannelData(&r)
}

func readMessage(r *field.Reader, optional bool) actor.Message {
	m := actor.Message{Kind: actor.MessageKind(r.Byte()), Data: r.Bytes(MaxBlobBytes)}
	if m.Kind > actor.Binary || m.Kind == 0 && !optional {
		r.Fail()
	}
	return m
}

// PresenceReport is the notice with which a gateway describes its subscribers of a channel.
type PresenceReport struct {
	actor.Presence

	Channel  string
	Sequence uint64 // increases with each report on an upstream socket, because notices can be reordered
	Watched  bool   // the gateway wants the presence of all gateways
}

// Append appends the encoded report to dst.
func (p *PresenceReport) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(field.AppendText(dst, p.Channel), p.Sequence)
	dst = binary.AppendUvarint(appendFlag(appendFlag(dst, p.Watched), p.More), uint64(p.Count))
	dst = binary.AppendUvarint(dst, uint64(len(p.Members)))
	for _, m := range p.Members {
		dst = field.AppendBytes(field.AppendText(dst, m.ID), m.Info)
	}
	return dst
}

// DecodePresenceReport is the inverse of Append. Member.Info aliases data.
func DecodePresenceReport(data []byte) (PresenceReport, error) {
	r := field.NewReader(data)
	p := PresenceReport{Channel: r.Text(MaxTextBytes), Sequence: r.Uvarint(), Watched: readFlag(&r)}
	p.More = readFlag(&r)
	if p.Count = int(r.Uvarint()); p.Count < 0 {
		r.Fail()
	}
	for range r.Count(2) {
		p.Members = append(p.Members, actor.Member{ID: r.Text(MaxTextBytes), Info: r.Bytes(MaxTextBytes)})
	}
	return p, finishChannelData(&r)
}

// ListMembers sorts p.Members, keeps one entry per member, and cuts the list to its limit. Applied to
// the concatenation of such lists, it gives the same result as for all of their members.
func ListMembers(p *actor.Presence) {
	// Most members of a large channel lie beyond an earlier cut, and need no sorting.
	all, cut := p.Members, ""
	p.Members = all[:0]
	for _, m := range all {
		if cut != "" && m.ID > cut {
			continue
		}
		if p.Members = append(p.Members, m); len(p.Members) == 2*actor.MaxPresenceMembers && cutMembers(p) {
			cut = p.Members[len(p.Members)-1].ID
		}
	}
	cutMembers(p)
}

// cutMembers does the work of ListMembers, and reports whether it has dropped a member.
func cutMembers(p *actor.Presence) bool {
	slices.SortFunc(p.Members, func(a, b actor.Member) int {
		if order := strings.Compare(a.ID, b.ID); order != 0 {
			return order
		}
		return bytes.Compare(a.Info, b.Info)
	})
	p.Members = slices.CompactFunc(p.Members, func(a, b actor.Member) bool { return a.ID == b.ID })
	if len(p.Members) <= actor.MaxPresenceMembers {
		return false
	}
	p.Members, p.More = p.Members[:actor.MaxPresenceMembers], true
	return true
}

func appendPosition(dst []byte, p actor.Position) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, p.Epoch), p.Offset)
}

func readPosition(r *field.Reader) actor.Position {
	return actor.Position{Epoch: r.Uvarint(), Offset: r.Uvarint()}
}

func appendFlag(dst []byte, flag bool) []byte {
	if flag {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func readFlag(r *field.Reader) bool {
	b := r.Byte()
	if b > 1 {
		r.Fail()
	}
	return b == 1
}

// A channel is stored in ordinary keys of its object, so transactions, quotas, DeleteAll and backups cover
// it. The keys begin with a byte that no UTF-8 has, and thus follow all keys of the class:
//
//	0xfe 'c' name                 head
//	0xfe 'd' name 0 'p' offset    publication: its kind (1 byte) and data
//	0xfe 'd' name 0 's'           state, likewise
//	0xfe 'd' name 0 'x' member    the member is expelled
const (
	ChannelKeys = "\xfe"
	// ChannelHeads is followed by the name of each channel that stores anything.
	ChannelHeads = ChannelKeys + "c"
)

// ChannelData returns the prefix of a channel's keys other than its head.
func ChannelData(name string) string { return ChannelKeys + "d" + name + "\x00" }

// PublicationKey returns the key of a stored publication.
func PublicationKey(name string, offset uint64) string {
	return string(binary.BigEndian.AppendUint64([]byte(ChannelData(name)+"p"), offset))
}

// StateKey returns the key of a channel's stored state.
func StateKey(name string) string { return ChannelData(name) + "s" }

// ExpelledKey returns the key of an expelled member.
func ExpelledKey(name, member string) string { return ChannelData(name) + "x" + member }

// ChannelHead describes what a channel stores. The zero value is an empty channel.
type ChannelHead struct {
	// Last.Epoch is 0 before the first publication, and after a restore. The owner then chooses a new one.
	Last       actor.Position
	Restored   uint64 // the last offset that this epoch has inherited from an earlier one
	History    uint64 // number of stored publications
	Bytes      uint64 // their size
	StateBytes uint64 // size of the stored state, plus 1; 0 if there is none
	Expelled   uint64
}

// First returns the offset of the oldest stored publication, or Last.Offset+1.
func (h *ChannelHead) First() uint64 { return h.Last.Offset + 1 - h.History }

// Append appends the encoded head to dst.
func (h *ChannelHead) Append(dst []byte) []byte {
	dst = appendPosition(dst, h.Last)
	for _, n := range [...]uint64{h.Restored, h.History, h.Bytes, h.StateBytes, h.Expelled} {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

// DecodeChannelHead is the inverse of Append.
func DecodeChannelHead(data []byte) (ChannelHead, error) {
	r := field.NewReader(data)
	h := ChannelHead{
		Last: readPosition(&r), Restored: r.Uvarint(), History: r.Uvarint(), Bytes: r.Uvarint(), StateBytes: r.Uvarint(), Expelled: r.Uvarint(),
	}
	if h.History > h.Last.Offset {
		r.Fail()
	}
	return h, finishChannelData(&r)
}
