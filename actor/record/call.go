package record

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/field"
)

// CallID identifies a durable call or a named alarm. Each activation has a random stream, and gives
// its calls increasing numbers.
type CallID struct{ Stream, Number uint64 }

// String returns the ID as operators see it.
func (id CallID) String() string { return fmt.Sprintf("%016x-%d", id.Stream, id.Number) }

// Call is a stored durable call or named alarm.
type Call struct {
	actor.DurableCall

	ID   CallID
	Time int64 // Unix milliseconds: when the call was sent, or for when the alarm was scheduled

	// From is the object that has the job. A JobAlarm omits it, because that object has a record.
	From Target
	// To is zero for an alarm.
	To Target
	// Alarm is the name of an alarm that has failed. A JobAlarm has the name in its key.
	Alarm string

	Identity                actor.Identity
	Traceparent, Tracestate string

	// Since is the value of Retry.Waited for the receiver when the call was sent.
	Since time.Duration
	// Retry and Progress describe the attempts of a JobAlarm or JobFailure.
	Retry    Retry
	Progress Progress
	// Failure is why a JobDead or JobFailure has failed. It is zero if an operator has asked for a retry.
	Failure Failure
}

// Report returns what the failure method of the call is told.
func (c *Call) Report() actor.Failure[json.RawMessage] {
	return actor.Failure[json.RawMessage]{
		Method: c.Method, Argument: c.Argument, Receiver: c.Receiver(), Alarm: c.Alarm,
		Code: c.Failure.Code, Message: c.Failure.Message, Unknown: c.Failure.Unknown,
	}
}

// Receiver returns the name of the called object, or else its ID. It returns "" for an alarm.
func (c *Call) Receiver() string {
	if c.To.Name != "" || c.To.Class == "" {
		return c.To.Name
	}
	return c.To.ID.String()
}

// StoredCall is a call as an operator sees it. For a JobCall, Retry is that of all calls to its receiver.
type StoredCall struct {
	Call

	Job  Job
	Next int64 // Unix milliseconds: when it runs next at the earliest; 0 for a dead letter
}

// Progress says how far the attempts to run a call have come. It only increases.
type Progress uint8

// The values are part of the disk format.
const (
	ProgressNone    Progress = 0
	ProgressStarted Progress = 1 // the method has called another object or a service
	ProgressWritten Progress = 2 // the method has written, so it must not run again
	ProgressDone    Progress = 3 // the method has succeeded
	ProgressFailed  Progress = 4 // the call has a Failure
)

// Failure is the reason why a call is not retried. Code is empty only in the zero value.
type Failure struct {
	Code, Message string
	Unknown       bool // the method may have had an effect
}

// Retry describes failed attempts.
type Retry struct {
	Attempts uint64        // since the last success
	Waited   time.Duration // spent on failed attempts and on the delays after them, by a monotonic clock
	Error    string        // of the last attempt
}

// Receipt is what a receiver knows of a stream: that its calls before Number need not run, and how
// far that call has come.
type Receipt struct {
	Class    string // of the sender
	Number   uint64
	Progress Progress
	Failure  Failure
	Released bool // the sender has confirmed that it no longer has these calls
}

// Append appends the encoded call to dst.
func (c *Call) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(binary.BigEndian.AppendUint64(append(dst, callVersion), c.ID.Stream), c.ID.Number)
	dst = binary.AppendVarint(dst, c.Time)
	dst = field.AppendOptional(field.AppendText(dst, c.Method), c.Argument)
	dst = appendDuration(field.AppendText(dst, c.OnFailure), c.RetryFor)
	dst = field.AppendText(appendTarget(appendTarget(dst, c.From), c.To), c.Alarm)
	dst = field.AppendText(field.AppendText(AppendIdentity(dst, c.Identity), c.Traceparent), c.Tracestate)
	dst = c.Retry.appendFields(appendDuration(dst, c.Since))
	return c.Failure.append(append(dst, byte(c.Progress)))
}

// DecodeCall is the inverse of Call.Append. The argument of the call aliases data.
func DecodeCall(data []byte) (*Call, error) {
	r := newCallReader(data)
	c := &Call{ID: CallID{Stream: r.Uint64(), Number: r.Uvarint()}, Time: r.Varint()}
	c.Method, c.Argument = r.Text(MaxTextBytes), r.Optional(MaxBlobBytes)
	c.OnFailure, c.RetryFor = r.Text(MaxTextBytes), readDuration(&r)
	c.From, c.To, c.Alarm = readTarget(&r), readTarget(&r), r.Text(MaxTextBytes)
	c.Identity, c.Traceparent, c.Tracestate = readIdentity(&r), r.Text(MaxTextBytes), r.Text(MaxTextBytes)
	c.Since, c.Retry = readDuration(&r), readRetry(&r)
	c.Progress, c.Failure = readProgress(&r), readFailure(&r)
	return c, finishCallRecord(&r, "call")
}

// Append appends the encoded retry to dst.
func (q Retry) Append(dst []byte) []byte { return q.appendFields(append(dst, callVersion)) }

// DecodeRetry is the inverse of Retry.Append. It returns the zero value if data is nil.
func DecodeRetry(data []byte) (Retry, error) {
	if data == nil {
		return Retry{}, nil
	}
	r := newCallReader(data)
	q := readRetry(&r)
	return q, finishCallRecord(&r, "retry")
}

// Append appends the encoded receipt to dst.
func (p Receipt) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(field.AppendText(append(dst, callVersion), p.Class), p.Number)
	return appendBool(p.Failure.append(append(dst, byte(p.Progress))), p.Released)
}

// DecodeReceipt is the inverse of Receipt.Append. It returns the zero value if data is nil.
func DecodeReceipt(data []byte) (Receipt, error) {
	if data == nil {
		return Receipt{}, nil
	}
	r := newCallReader(data)
	p := Receipt{Class: r.Text(MaxTextBytes), Number: r.Uvarint()}
	p.Progress, p.Failure, p.Released = readProgress(&r), readFailure(&r), readBool(&r)
	return p, finishCallRecord(&r, "receipt")
}

// DeliveryOp is what a Delivery asks for.
type DeliveryOp uint8

// The values are part of the wire format.
const (
	DeliveryRun    DeliveryOp = 1 // run the calls, until one does not succeed
	DeliveryCancel DeliveryOp = 2 // make the first call fail, unless it has an outcome
	DeliveryQuery  DeliveryOp = 3 // asks a sender whether it still has calls up to Number for Peer
)

// A Delivery is a request about the durable calls between two objects. It is addressed to one of them,
// and Peer is the other.
type Delivery struct {
	Op     DeliveryOp
	Peer   actor.ID
	Time   int64 // Unix nanoseconds. The calls were committed by then, and were still pending afterwards
	Number uint64
	Calls  [][]byte // encoded, in order, and of one stream
}

// Append appends the encoded delivery to dst.
func (d *Delivery) Append(dst []byte) []byte {
	dst = binary.AppendVarint(append(append(dst, callVersion, byte(d.Op)), d.Peer[:]...), d.Time)
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, d.Number), uint64(len(d.Calls)))
	for _, call := range d.Calls {
		dst = append(binary.AppendUvarint(dst, uint64(len(call))), call...)
	}
	return dst
}

// DecodeDelivery is the inverse of Delivery.Append. The calls alias data.
func DecodeDelivery(data []byte) (*Delivery, error) {
	r := newCallReader(data)
	d := &Delivery{Op: DeliveryOp(r.Byte())}
	copy(d.Peer[:], r.Fixed(len(d.Peer)))
	d.Time, d.Number = r.Varint(), r.Uvarint()
	for range r.Count(1) {
		d.Calls = append(d.Calls, r.Bytes(MaxBlobBytes))
	}
	if d.Op < DeliveryRun || d.Op > DeliveryQuery || (len(d.Calls) == 0) != (d.Op == DeliveryQuery) {
		r.Fail()
	}
	return d, finishCallRecord(&r, "delivery")
}

// A DeliveryReply answers a Delivery. It reports only what has committed.
type DeliveryReply struct {
	Time    int64   // Unix nanoseconds, after those commits
	Done    uint64  // how many of the calls have succeeded
	Failure Failure // of the next call
	Error   string  // why the next call has no outcome yet, if an attempt has failed
	Pending bool    // the answer to DeliveryQuery
}

// Append appends the encoded reply to dst.
func (a DeliveryReply) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendVarint(append(dst, callVersion), a.Time), a.Done)
	return appendBool(field.AppendText(a.Failure.append(dst), a.Error), a.Pending)
}

// DecodeDeliveryReply is the inverse of DeliveryReply.Append.
func DecodeDeliveryReply(data []byte) (DeliveryReply, error) {
	r := newCallReader(data)
	a := DeliveryReply{Time: r.Varint(), Done: r.Uvarint(), Failure: readFailure(&r), Error: r.Text(MaxTextBytes), Pending: readBool(&r)}
	return a, finishCallRecord(&r, "delivery reply")
}

// callVersion is the first byte of each encoding in this file.
const callVersion = 1

func newCallReader(data []byte) field.Reader {
	r := field.NewReader(data)
	if r.Byte() != callVersion {
		r.Fail()
	}
	return r
}

func finishCallRecord(r *field.Reader, kind string) error {
	if !r.Done() {
		return fmt.Errorf("%w: %s", ErrCorrupt, kind)
	}
	return nil
}

func (q Retry) appendFields(dst []byte) []byte {
	return field.AppendText(appendDuration(binary.AppendUvarint(dst, q.Attempts), q.Waited), q.Error)
}

func readRetry(r *field.Reader) Retry {
	return Retry{Attempts: r.Uvarint(), Waited: readDuration(r), Error: r.Text(MaxTextBytes)}
}

func (f Failure) append(dst []byte) []byte {
	if dst = field.AppendText(dst, f.Code); f.Code == "" {
		return dst
	}
	return appendBool(field.AppendText(dst, f.Message), f.Unknown)
}

func readFailure(r *field.Reader) (f Failure) {
	if f.Code = r.Text(MaxTextBytes); f.Code != "" {
		f.Message, f.Unknown = r.Text(MaxTextBytes), readBool(r)
	}
	return f
}

func readProgress(r *field.Reader) Progress {
	p := Progress(r.Byte())
	if p > ProgressFailed {
		r.Fail()
	}
	return p
}

func appendTarget(dst []byte, t Target) []byte {
	if dst = field.AppendText(dst, t.Class); t.Class == "" {
		return dst
	}
	return field.AppendText(append(dst, t.ID[:]...), t.Name)
}

func readTarget(r *field.Reader) (t Target) {
	if t.Class = r.Text(MaxTextBytes); t.Class != "" {
		copy(t.ID[:], r.Fixed(len(t.ID)))
		t.Name = r.Text(MaxTextBytes)
	}
	return t
}

func appendDuration(dst []byte, d time.Duration) []byte { return binary.AppendVarint(dst, int64(d)) }

func readDuration(r *field.Reader) time.Duration { return time.Duration(r.Varint()) }

func appendBool(dst []byte, b bool) []byte {
	if b {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func readBool(r *field.Reader) bool {
	b := r.Byte()
	if b > 1 {
		r.Fail()
	}
	return b == 1
}
