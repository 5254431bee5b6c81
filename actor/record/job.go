package record

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/field"
)

// A Job is a record that an object's owner acts on when it is due. Jobs hold the state of durable
// calls and named alarms; see actor/internal/durable/DESIGN.md.
type Job struct {
	Key   JobKey
	Due   int64  // Unix milliseconds; positive
	Value []byte // its type depends on the kind; nil if the job does not exist
}

// JobKey identifies a job within its object. Its first byte is the kind.
type JobKey string

// JobKind is the kind of a job.
type JobKind byte

// The values are part of the disk format.
const (
	JobAlarm   JobKind = 'a' // a Call to the object itself; the alarm's name follows in the key
	JobCall    JobKind = 'c' // a Call that awaits delivery; the receiver and the number follow
	JobDead    JobKind = 'd' // a Call that has failed and awaits an operator; its time and ID follow
	JobFailure JobKind = 'f' // a Call that has failed and awaits its failure method or a retry; its time and ID follow
	JobRetry   JobKind = 'q' // the Retry of the calls to one receiver, which follows
	JobReceipt JobKind = 'r' // a Receipt; the sender and the stream follow
	JobStaged  JobKind = 's' // becomes a JobAlarm with AdminSwap, and is never due
)

// Kind returns the kind of the job.
func (k JobKey) Kind() JobKind { return JobKind(k[0]) }

// Peer returns the receiver of a JobCall or JobRetry, or the sender of a JobReceipt.
func (k JobKey) Peer() actor.ID { return actor.ID([]byte(k[1:])) }

// Number returns the number of a JobCall.
func (k JobKey) Number() uint64 { return binary.BigEndian.Uint64([]byte(k[len(k)-8:])) }

// Valid reports whether the key has a known kind and the length of that kind.
func (k JobKey) Valid() bool {
	const peer = 1 + len(actor.ID{})
	if k == "" {
		return false
	}
	switch k.Kind() {
	case JobAlarm, JobStaged:
		return len(k) > 1 && len(k) <= MaxTextBytes
	case JobCall, JobReceipt:
		return len(k) == peer+8
	case JobDead, JobFailure:
		return len(k) == 1+3*8
	case JobRetry:
		return len(k) == peer
	}
	return false
}

// Key returns the key, or the prefix of keys, that consists of the kind and rest.
func (k JobKind) Key(rest string) JobKey { return JobKey(string(rune(k)) + rest) }

// PeerKey is like Key for the kinds that have a [JobKey.Peer].
func (k JobKind) PeerKey(peer actor.ID, numbers ...uint64) JobKey {
	return appendNumbers(append([]byte{byte(k)}, peer[:]...), numbers)
}

// CallKey returns the key of a JobDead or JobFailure. Keys sort in the order in which the calls were sent.
func (k JobKind) CallKey(c *Call) JobKey {
	return appendNumbers([]byte{byte(k)}, []uint64{uint64(c.Time), c.ID.Number, c.ID.Stream})
}

func appendNumbers(key []byte, numbers []uint64) JobKey {
	for _, n := range numbers {
		key = binary.BigEndian.AppendUint64(key, n)
	}
	return JobKey(key)
}

// Size returns the bytes with which the job counts against limits. They bound its encoded size.
func (j Job) Size() int { return len(j.Key) + len(j.Value) + jobOverhead }

const jobOverhead = 24

// Unchanged returns the condition that the stored job still equals j, or is still missing.
func (j Job) Unchanged() JobCondition {
	if j.Value == nil {
		return JobCondition{Key: j.Key}
	}
	sum := fnv.New64a()
	sum.Write(binary.AppendVarint(nil, j.Due))
	sum.Write(j.Value)
	return JobCondition{Key: j.Key, Sum: sum.Sum64() | 1}
}

// JobCondition makes a change depend on a stored job. The zero value always holds.
type JobCondition struct {
	Key JobKey
	Sum uint64 // 0 if the job must not exist
}

// JobChange stores a job, or deletes it if its value is nil.
type JobChange struct {
	Job

	If JobCondition
}

// JobTotals describes the jobs that count against an object's limits.
type JobTotals struct {
	Calls, Alarms JobUsage
	// LastCall is not below the number of any stored JobCall.
	LastCall uint64
}

// JobUsage is the number of some jobs and the sum of their sizes.
type JobUsage struct{ Count, Bytes int64 }

// Add counts j if n is 1, and stops counting it if n is -1. It ignores a job that does not exist.
func (t *JobTotals) Add(j Job, n int64) {
	usage := t.Of(j.Key.Kind())
	if usage == nil || j.Value == nil {
		return
	}
	usage.Count += n
	usage.Bytes += n * int64(j.Size())
	if j.Key.Kind() == JobCall {
		t.LastCall = max(t.LastCall, j.Key.Number())
	}
}

// Of returns the usage that includes the jobs of a kind, or nil if they have no limit.
func (t *JobTotals) Of(kind JobKind) *JobUsage {
	switch kind {
	case JobAlarm:
		return &t.Alarms
	case JobCall, JobFailure:
		return &t.Calls
	default:
		return nil
	}
}

const minJobChangeBytes = 1 + 2 + 1 + 1

func appendJobChanges(dst []byte, changes []JobChange) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(changes)))
	for i := range changes {
		c := &changes[i]
		if !c.valid() {
			panic(fmt.Sprintf("actor: batch with job %q, due at %d, if %q", c.Key, c.Due, c.If.Key))
		}
		dst = field.AppendOptional(field.AppendText(dst, string(c.Key)), mustFitBlob(c.Value))
		if c.Value != nil {
			dst = binary.AppendVarint(dst, c.Due)
		}
		if dst = field.AppendText(dst, string(c.If.Key)); c.If.Key != "" {
			dst = binary.AppendUvarint(dst, c.If.Sum)
		}
	}
	return dst
}

func (c *JobChange) valid() bool {
	return c.Key.Valid() && (c.Value == nil || c.Due > 0) && (c.If.Key == "" || c.If.Key.Valid())
}

func (b *Batch) decodeJobChanges(r *field.Reader) {
	for range r.Count(minJobChangeBytes) {
		c := JobChange{Job: Job{Key: JobKey(r.Text(MaxTextBytes)), Value: r.Optional(MaxBlobBytes)}}
		if c.Value != nil {
			c.Due = r.Varint()
		}
		if c.If.Key = JobKey(r.Text(MaxTextBytes)); c.If.Key != "" {
			c.If.Sum = r.Uvarint()
		}
		if !c.valid() {
			r.Fail()
			return
		}
		b.Jobs = append(b.Jobs, c)
	}
}
