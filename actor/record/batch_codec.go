package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/field"
)

// ErrCorrupt reports stored data that is invalid in every supported format.
var ErrCorrupt = errors.New("actor: corrupt state")

// ErrBadBatch reports a malformed batch or an unsupported batch format.
var ErrBadBatch = errors.New("actor: invalid batch")

// batchVersion is the batch format:
//
//	batch:   version, object ID (32 bytes), section count (1 byte), sections in ascending order
//	section: number, length (4 bytes, big endian), content
//
// Empty sections are omitted. A reader skips an unknown section with an odd ID. It rejects an
// unknown section with an even ID, which stops the shard on that node. A section that changes state
// must have an even ID, or replicas that skipped it would diverge.
//
// Integers are minimal unsigned varints, times are zigzag varints, and strings and lists are
// prefixed with their length. A batch has exactly one encoding.
const batchVersion = 1

// batchSectionID identifies a section of an encoded batch. Assigned values must never change.
type batchSectionID uint64

const (
	sectionRecord       batchSectionID = 2  // class, name
	sectionWipe         batchSectionID = 4  // no content
	sectionWrites       batchSectionID = 6  // list of: key, then 0 (delete) or length+1 and value
	sectionAlarm        batchSectionID = 8  // op, if; for AlarmSet also due, scheduled, retries (1 byte)
	sectionSockets      batchSectionID = 10 // list of: op, socket (16 bytes), operands
	sectionAuto         batchSectionID = 12 // 0, or 1 with request and reply
	sectionFrame        batchSectionID = 14 // sequence number
	sectionPart         batchSectionID = 16 // first sequence number, outbox part
	sectionDelivered    batchSectionID = 18 // list of delta-encoded part numbers
	sectionAcknowledged batchSectionID = 20 // list of: gateway (8 bytes), frame
	// Each entry holds op, key and expiry time. Unless the op expires the key, the client (16 bytes)
	// and fingerprint (32 bytes) follow. The entry of a completed request ends with the response.
	sectionIdempotency   batchSectionID = 22
	sectionQuarantine    batchSectionID = 24 // see AppendQuarantine
	sectionDeleteIfEmpty batchSectionID = 26 // no content
	sectionVersion       batchSectionID = 28 // class version
	// Each entry holds the page number and op (1 byte). Unless the page is removed, a checksum (4
	// bytes) and a length-prefixed patch follow.
	sectionPages batchSectionID = 30
	sectionAdmin batchSectionID = 32 // op (1 byte)
	// Each entry holds the key, an optional value, the due time if there is a value, and the key of the
	// condition, followed by its sum unless that key is empty.
	sectionJobs    batchSectionID = 34
	sectionCleanup batchSectionID = 36 // no content

	sectionLast = sectionCleanup
	// sectionOptional is the bit that marks a section as skippable.
	sectionOptional batchSectionID = 1
)

// sectionLengthBytes is fixed so that a length can be filled in after the content is written.
const sectionLengthBytes = 4

// Append appends b to dst. It panics if DecodeBatch would reject the result,
// for example because of unsorted keys, an oversized field or an unknown op. Committing such a
// batch would permanently stop the shard on every replica.
func (b *Batch) Append(dst []byte) []byte {
	dst = append(slices.Grow(dst, b.sizeHint()), batchVersion)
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

func (b *Batch) has(s batchSectionID) bool {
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
	case sectionIdempotency:
		return len(b.Idempotency) > 0
	case sectionQuarantine:
		return b.Quarantine != nil
	case sectionDeleteIfEmpty:
		return b.DeleteIfEmpty
	case sectionVersion:
		return b.Version != nil
	case sectionPages:
		return len(b.Pages) > 0
	case sectionAdmin:
		return b.Admin != AdminNone
	case sectionJobs:
		return len(b.Jobs) > 0
	case sectionCleanup:
		return b.Cleanup
	default:
		return false
	}
}

func (b *Batch) appendSection(dst []byte, s batchSectionID) []byte {
	switch s {
	case sectionRecord:
		return field.AppendText(field.AppendText(dst, mustFitText(b.Class)), mustFitText(b.Name))
	case sectionWrites:
		return appendWrites(dst, b.Writes)
	case sectionAlarm:
		return appendAlarmChange(dst, b.Alarm)
	case sectionSockets:
		return appendSocketChanges(dst, b.Sockets)
	case sectionAuto:
		if reply := b.Auto.Reply; reply != nil {
			mustFitText(reply.Request)
			mustFitText(reply.Reply)
		}
		return AppendAutoReply(dst, b.Auto.Reply)
	case sectionFrame:
		return binary.AppendUvarint(dst, b.Frame)
	case sectionPart:
		return append(binary.AppendUvarint(dst, b.Outbox.Number), mustFitBlob(b.Outbox.Part)...)
	case sectionDelivered:
		return appendDelivered(dst, b.Outbox.Delivered)
	case sectionAcknowledged:
		return AppendGatewayAcks(dst, b.Outbox.Acknowledged)
	case sectionIdempotency:
		return appendIdempotency(dst, b.Idempotency)
	case sectionQuarantine:
		return AppendQuarantine(dst, b.Quarantine)
	case sectionVersion:
		return AppendClassVersion(dst, *b.Version)
	case sectionPages:
		return appendPages(dst, b.Pages)
	case sectionAdmin:
		return append(dst, byte(b.Admin))
	case sectionJobs:
		return appendJobChanges(dst, b.Jobs)
	default: // sections without content
		return dst
	}
}

// DecodeBatch decodes a batch. Fields that an op does not use are zero.
// Values and attachments alias data. Errors wrap ErrBadBatch.
func DecodeBatch(data []byte) (*Batch, error) {
	b := new(Batch)
	if err := b.Decode(data); err != nil {
		return nil, err
	}
	return b, nil
}

// Decode is like DecodeBatch but overwrites b, reusing its slices.
func (b *Batch) Decode(data []byte) error {
	*b = Batch{Writes: b.Writes[:0], Pages: b.Pages[:0], Sockets: b.Sockets[:0]}
	r := field.NewReader(data)
	switch version := r.Byte(); {
	case len(data) == 0:
		return fmt.Errorf("%w: empty", ErrBadBatch)
	case version != batchVersion:
		return fmt.Errorf("%w: version %d, but this binary supports %d", ErrBadBatch, version, batchVersion)
	}
	err := b.decodeSections(&r)
	if err == nil && !r.Done() {
		err = fmt.Errorf("%w: malformed content (%d bytes)", ErrBadBatch, len(data))
	}
	return err
}

func (b *Batch) decodeSections(r *field.Reader) error {
	copy(b.Object[:], r.Fixed(len(b.Object)))
	last := batchSectionID(0)
	for range r.Byte() {
		s, content := nextSection(r)
		if r.Failed() || s <= last {
			r.Fail()
			return nil
		}
		last = s
		switch {
		case s&sectionOptional != 0:
			continue
		case s > sectionLast:
			return fmt.Errorf("%w: section %d is from a newer release; this binary supports up to %d", ErrBadBatch, s, sectionLast)
		}
		in := field.NewReader(content)
		b.decodeSection(&in, s)
		if !in.Done() || !b.has(s) {
			return fmt.Errorf("%w: section %d of %d bytes is malformed", ErrBadBatch, s, len(content))
		}
	}
	return nil
}

func nextSection(r *field.Reader) (s batchSectionID, content []byte) {
	s = batchSectionID(r.Uvarint())
	length := r.Fixed(sectionLengthBytes)
	if length == nil || binary.BigEndian.Uint32(length) > math.MaxInt32 {
		r.Fail()
		return 0, nil
	}
	return s, r.Fixed(int(binary.BigEndian.Uint32(length)))
}

func (b *Batch) decodeSection(r *field.Reader, s batchSectionID) {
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
		b.Auto = &AutoReplyChange{Reply: ReadAutoReply(r)}
	case sectionFrame:
		b.Frame = r.Uvarint()
	case sectionPart:
		b.Outbox.Number = r.Uvarint()
		b.Outbox.Part = r.Rest(MaxBlobBytes)
	case sectionDelivered:
		b.decodeDelivered(r)
	case sectionAcknowledged:
		b.Outbox.Acknowledged = ReadGatewayAcks(r)
	case sectionIdempotency:
		b.decodeIdempotency(r)
	case sectionQuarantine:
		state := ReadQuarantine(r)
		b.Quarantine = &state
	case sectionDeleteIfEmpty:
		b.DeleteIfEmpty = true
	case sectionVersion:
		version := ReadClassVersion(r)
		b.Version = &version
	case sectionPages:
		b.decodePages(r)
	case sectionJobs:
		b.decodeJobChanges(r)
	case sectionCleanup:
		b.Cleanup = true
	case sectionAdmin:
		if b.Admin = AdminOp(r.Byte()); b.Admin > AdminNextStep {
			r.Fail()
		}
	default:
		r.Fail()
	}
}

// ScansObject reports whether an encoded batch sets DeleteIfEmpty or Admin, whose effects depend on a
// scan of the object's keys. It does not fully decode the batch.
func ScansObject(data []byte) bool {
	r := field.NewReader(data)
	r.Fixed(1 + len(actor.ID{})) // version and object
	for range r.Byte() {
		if s, _ := nextSection(&r); s == sectionDeleteIfEmpty || s == sectionAdmin {
			return true
		}
	}
	return false
}
