package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
)

// ErrBadBatch means that bytes are not a batch of a form that is known here.
var ErrBadBatch = errors.New("actor: not a batch")

// batchVersion is the newest form of a batch, and its first byte:
//
//	version, object (32 bytes), number of sections (1 byte), sections in ascending
//	order of their numbers, of each: number, length (4 bytes, big endian), content
//
// A section is there if and only if it says something. A reader that does not know
// the number of a section skips it if it is odd, and refuses the batch if it is even,
// which stops the shard on that node. What changes the state has an even number:
// replicas that skipped it would differ from those that do not.
//
// Numbers are unsigned varints in their shortest form, times are zigzag varints,
// texts are a length and bytes. Every batch has exactly one encoding in each version.
const batchVersion = 2

// section is the number of a section. Those that are taken stay what they are.
type section uint64

const (
	sectionRecord       section = 2  // class, name
	sectionWipe         section = 4  // nothing
	sectionWrites       section = 6  // number of writes, of each: key, 0 (delete) or length+1 and value
	sectionAlarm        section = 8  // op, if, and of a set: due, scheduled, retries (1 byte)
	sectionSockets      section = 10 // number of changes, of each: op, socket (16 bytes), and what the op needs
	sectionAuto         section = 12 // 0, or 1 with request and reply
	sectionFrame        section = 14 // number
	sectionPart         section = 16 // number of its first frame, the part
	sectionDelivered    section = 18 // number of parts, of each: its number less that of the one before
	sectionAcknowledged section = 20 // number of gateways in ascending order, of each: start (8 bytes), frame
	// number of changes, of each: op, key, expires, and but for KeyedExpired client (16 bytes),
	// fingerprint (32), and of KeyedAnswered the answer
	sectionKeyed   section = 22
	sectionPoison  section = 24 // class, name, marked, since, strikes, struck, quarantines, until
	sectionForget  section = 26 // nothing
	sectionVersion section = 28 // version of the class; from feature level 3 on
	// number of pages, of each: number, op (1 byte), and but for PageRemoved checksum (4 bytes) and
	// patch: its length, size of the page, and of each run the bytes before it, its length and content;
	// from feature level 4 on
	sectionPages     section = 30
	sectionChecksums section = 32 // nothing; from feature level 6 on
	sectionAdmin     section = 34 // op (1 byte); from feature level 6 on

	sectionLast = sectionAdmin
	// sectionSkipped is set in the numbers of sections that a reader may skip.
	sectionSkipped section = 1
)

// sectionLengthBytes is the size of a section's length. It has always the same, so
// that a section is written in one go.
const sectionLengthBytes = 4

// Append appends the encoding of b in the newest form to dst. It panics on a batch
// that DecodeBatch would refuse (keys out of order, a field beyond the format's
// bounds, an unknown op): proposed, such a batch would stop its shard on every replica
// for good.
func (b *Batch) Append(dst []byte) []byte { return b.AppendAs(dst, batchVersion) }

// AppendAs is Append for readers that know that version and none after it.
func (b *Batch) AppendAs(dst []byte, version byte) []byte {
	dst = append(slices.Grow(dst, b.encodedBytes()), version)
	if version == BatchVersion1 {
		if len(b.Pages) > 0 {
			panic("actor: batch with pages in version 1, which has none")
		}
		return b.appendVersion1(dst)
	}
	dst = append(append(dst, b.Object[:]...), 0)
	count := len(dst) - 1
	for s := sectionRecord; s <= sectionLast; s += 2 {
		if !b.has(s) {
			continue
		}
		dst[count]++
		dst = binary.AppendUvarint(dst, uint64(s))
		start := len(dst) + sectionLengthBytes
		dst = b.appendSection(append(dst, make([]byte, sectionLengthBytes)...), s)
		binary.BigEndian.PutUint32(dst[start-sectionLengthBytes:], uint32(len(dst)-start))
	}
	return dst
}

// has reports whether the batch has something to say in a section.
func (b *Batch) has(s section) bool {
	switch s {
	case sectionRecord:
		return b.Class != "" || b.Name != ""
	case sectionWipe:
		return b.Wipe
	case sectionWrites:
		return len(b.Writes) > 0
	case sectionAlarm:
		return b.Alarm.Op != AlarmKeep
	case sectionSockets:
		return len(b.Sockets) > 0
	case sectionAuto:
		return b.Auto != nil
	case sectionFrame:
		return b.Frame != 0
	case sectionPart:
		return len(b.Outbox.Part) > 0
	case sectionDelivered:
		return len(b.Outbox.Delivered) > 0
	case sectionAcknowledged:
		return b.Outbox.Acknowledged != nil
	case sectionKeyed:
		return len(b.Idempotency) > 0
	case sectionPoison:
		return b.Quarantine != nil
	case sectionForget:
		return b.DeleteIfEmpty
	case sectionVersion:
		return b.Version != nil
	case sectionPages:
		return len(b.Pages) > 0
	case sectionChecksums:
		return b.Checksums
	case sectionAdmin:
		return b.Admin != AdminNone
	default:
		return false
	}
}

func (b *Batch) appendSection(dst []byte, s section) []byte {
	switch s {
	case sectionRecord:
		return AppendText(AppendText(dst, bounded(b.Class)), bounded(b.Name))
	case sectionWrites:
		return appendWrites(dst, b.Writes)
	case sectionAlarm:
		return appendAlarmChange(dst, b.Alarm)
	case sectionSockets:
		return appendSocketChanges(dst, b.Sockets)
	case sectionAuto:
		if reply := b.Auto.Reply; reply != nil {
			bounded(reply.Request)
			bounded(reply.Reply)
		}
		return appendAutoReply(dst, b.Auto.Reply)
	case sectionFrame:
		return binary.AppendUvarint(dst, b.Frame)
	case sectionPart:
		return append(binary.AppendUvarint(dst, b.Outbox.Number), blob(b.Outbox.Part)...)
	case sectionDelivered:
		return appendDelivered(dst, b.Outbox.Delivered)
	case sectionAcknowledged:
		return AppendGatewayAcks(dst, b.Outbox.Acknowledged)
	case sectionKeyed:
		return appendKeyed(dst, b.Idempotency, true)
	case sectionPoison:
		return AppendQuarantine(dst, b.Quarantine)
	case sectionVersion:
		return AppendClassVersion(dst, *b.Version)
	case sectionPages:
		return appendPages(dst, b.Pages)
	case sectionAdmin:
		return append(dst, byte(b.Admin))
	default: // sectionWipe, sectionForget, sectionChecksums
		return dst
	}
}

// DecodeBatch is the inverse of Append, and reads all older forms too: fields that the
// ops of a batch do not use come back zero. Values and attachments alias data. It
// refuses, with an error that Is ErrBadBatch, whatever no version makes.
func DecodeBatch(data []byte) (*Batch, error) {
	b := new(Batch)
	if err := b.Decode(data); err != nil {
		return nil, err
	}
	return b, nil
}

// Decode overwrites b and uses its slices again.
func (b *Batch) Decode(data []byte) error {
	*b = Batch{Writes: b.Writes[:0], Pages: b.Pages[:0], Sockets: b.Sockets[:0]}
	r := Reader{data: data}
	var err error
	switch version := r.Byte(); {
	case len(data) == 0:
		return fmt.Errorf("%w: empty", ErrBadBatch)
	case version == BatchVersion1:
		err = b.decodeVersion1(&r)
	case version == batchVersion:
		err = b.decodeSections(&r)
	default:
		return fmt.Errorf("%w: version %d, this program knows %d", ErrBadBatch, version, batchVersion)
	}
	if err == nil && !r.Done() {
		err = fmt.Errorf("%w: malformed after a good version byte, %d bytes", ErrBadBatch, len(data))
	}
	return err
}

func (b *Batch) decodeSections(r *Reader) error {
	copy(b.Object[:], r.Fixed(len(b.Object)))
	last := section(0)
	for range r.Byte() {
		s, content := nextSection(r)
		if r.bad || s <= last {
			r.Fail()
			return nil
		}
		last = s
		switch {
		case s&sectionSkipped != 0:
			continue
		case s > sectionLast:
			return fmt.Errorf("%w: section %d, this program knows up to %d: a later version has made it", ErrBadBatch, s, sectionLast)
		}
		in := Reader{data: content}
		b.decodeSection(&in, s)
		if !in.Done() || !b.has(s) {
			return fmt.Errorf("%w: section %d of %d bytes is malformed", ErrBadBatch, s, len(content))
		}
	}
	return nil
}

func nextSection(r *Reader) (s section, content []byte) {
	s = section(r.Uvarint())
	length := r.Fixed(sectionLengthBytes)
	if length == nil || binary.BigEndian.Uint32(length) > math.MaxInt32 {
		r.Fail()
		return 0, nil
	}
	return s, r.Fixed(int(binary.BigEndian.Uint32(length)))
}

func (b *Batch) decodeSection(r *Reader, s section) {
	switch s {
	case sectionRecord:
		b.Class, b.Name = r.Text(MaxTextBytes), r.Text(MaxTextBytes)
	case sectionWipe:
		b.Wipe = true
	case sectionWrites:
		b.decodeWrites(r)
	case sectionAlarm:
		b.decodeAlarm(r)
	case sectionSockets:
		b.decodeSockets(r)
	case sectionAuto:
		b.Auto = &AutoReplyChange{Reply: readAutoReply(r)}
	case sectionFrame:
		b.Frame = r.Uvarint()
	case sectionPart:
		b.Outbox.Number = r.Uvarint()
		b.Outbox.Part = r.Rest(MaxBlobBytes)
	case sectionDelivered:
		b.decodeDelivered(r)
	case sectionAcknowledged:
		b.Outbox.Acknowledged = ReadGatewayAcks(r)
	case sectionKeyed:
		b.decodeKeyed(r, true)
	case sectionPoison:
		poison := ReadQuarantine(r)
		b.Quarantine = &poison
	case sectionForget:
		b.DeleteIfEmpty = true
	case sectionVersion:
		version := ReadClassVersion(r)
		b.Version = &version
	case sectionPages:
		b.decodePages(r)
	case sectionChecksums:
		b.Checksums = true
	case sectionAdmin:
		if b.Admin = AdminOp(r.Byte()); b.Admin > AdminSwap {
			r.Fail()
		}
	default:
		r.Fail()
	}
}

// HasDeleteIfEmpty reports, without decoding it, whether an encoded batch says Forget.
func HasDeleteIfEmpty(data []byte) bool {
	r := Reader{data: data}
	if r.Byte() == BatchVersion1 {
		return r.Byte()&flagForget != 0
	}
	r.Fixed(len(actor.ID{}))
	for range r.Byte() {
		if s, _ := nextSection(&r); s == sectionForget {
			return true
		}
	}
	return false
}
