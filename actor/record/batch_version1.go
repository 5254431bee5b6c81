package record

import (
	"encoding/binary"
	"fmt"

	"github.com/holdfast-dev/holdfast/actor"
)

// BatchVersion1 is the batch format of feature level 1. The version byte is followed by:
//
//	flags, object ID (32 bytes), class, name, frame
//	writes, as in sectionWrites
//	flagAlarm:       as in sectionAlarm
//	socket changes, as in sectionSockets
//	flagAutoSet:     request, reply
//	flagOutbox:      0, or length+1, part and its number; then as in sectionDelivered
//	flagIdempotency: as in sectionIdempotency, without client IDs
//	flagQuarantine:  as in sectionQuarantine
//
// The format omits OutboxChange.Acknowledged, IdempotencyChange.Client and Version.
const BatchVersion1 = 1

// Version 1 flags.
const (
	flagWipe          = 1 << 0
	flagDeleteIfEmpty = 1 << 1
	flagAlarm         = 1 << 2
	flagAutoSet       = 1 << 3
	flagAutoClear     = 1 << 4
	flagOutbox        = 1 << 5
	flagIdempotency   = 1 << 6
	flagQuarantine    = 1 << 7
)

func (b *Batch) appendVersion1(dst []byte) []byte {
	dst = append(dst, b.flags())
	dst = append(dst, b.Object[:]...)
	dst = AppendText(dst, mustFitText(b.Class))
	dst = AppendText(dst, mustFitText(b.Name))
	dst = binary.AppendUvarint(dst, b.Frame)
	dst = appendWrites(dst, b.Writes)
	if b.Alarm.Op != AlarmKeep {
		dst = appendAlarmChange(dst, b.Alarm)
	}
	dst = appendSocketChanges(dst, b.Sockets)
	if b.Auto != nil && b.Auto.Reply != nil {
		dst = AppendText(dst, mustFitText(b.Auto.Reply.Request))
		dst = AppendText(dst, mustFitText(b.Auto.Reply.Reply))
	}
	if b.Outbox.inVersion1() {
		if len(b.Outbox.Part) == 0 {
			dst = append(dst, 0)
		} else {
			dst = AppendOptional(dst, mustFitBlob(b.Outbox.Part))
			dst = binary.AppendUvarint(dst, b.Outbox.Number)
		}
		dst = appendDelivered(dst, b.Outbox.Delivered)
	}
	if len(b.Idempotency) > 0 {
		dst = appendIdempotency(dst, b.Idempotency, false)
	}
	if b.Quarantine != nil {
		dst = AppendQuarantine(dst, b.Quarantine)
	}
	return dst
}

// inVersion1 reports whether c has content that version 1 can encode.
func (c *OutboxChange) inVersion1() bool { return len(c.Part) > 0 || len(c.Delivered) > 0 }

func (b *Batch) flags() byte {
	var f byte
	if b.Wipe {
		f |= flagWipe
	}
	if b.DeleteIfEmpty {
		f |= flagDeleteIfEmpty
	}
	if b.Alarm.Op != AlarmKeep {
		f |= flagAlarm
	}
	if b.Outbox.inVersion1() {
		f |= flagOutbox
	}
	if len(b.Idempotency) > 0 {
		f |= flagIdempotency
	}
	if b.Quarantine != nil {
		f |= flagQuarantine
	}
	switch {
	case b.Auto == nil:
	case b.Auto.Reply == nil:
		f |= flagAutoClear
	default:
		f |= flagAutoSet
	}
	return f
}

func (b *Batch) decodeVersion1(r *FieldReader) error {
	flags := r.Byte()
	if flags&(flagAutoSet|flagAutoClear) == flagAutoSet|flagAutoClear {
		return fmt.Errorf("%w: flags %#x", ErrBadBatch, flags)
	}
	b.Wipe, b.DeleteIfEmpty = flags&flagWipe != 0, flags&flagDeleteIfEmpty != 0
	copy(b.Object[:], r.Fixed(len(b.Object)))
	b.Class = r.Text(MaxTextBytes)
	b.Name = r.Text(MaxTextBytes)
	b.Frame = r.Uvarint()
	b.decodeWrites(r)
	if flags&flagAlarm != 0 {
		b.decodeAlarm(r)
	}
	b.decodeSockets(r)
	switch {
	case flags&flagAutoSet != 0:
		b.Auto = &AutoReplyChange{Reply: &actor.AutoReply{Request: r.Text(MaxTextBytes), Reply: r.Text(MaxTextBytes)}}
	case flags&flagAutoClear != 0:
		b.Auto = &AutoReplyChange{}
	}
	if flags&flagOutbox != 0 {
		if part := r.Optional(MaxBlobBytes); part != nil {
			b.Outbox.Part, b.Outbox.Number = part, r.Uvarint()
			if len(part) == 0 {
				r.Fail()
			}
		}
		b.decodeDelivered(r)
		if !b.Outbox.inVersion1() {
			r.Fail()
		}
	}
	if flags&flagIdempotency != 0 {
		b.decodeIdempotency(r, false)
	}
	if flags&flagQuarantine != 0 {
		state := ReadQuarantine(r)
		b.Quarantine = &state
	}
	return nil
}
