package store

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// applyCall is one call of Apply.
type applyCall struct {
	shard   uint32
	batches []*record.Batch
	index   uint64
	header  []byte
}

func (c *applyCall) encoded() [][]byte {
	encoded := make([][]byte, len(c.batches))
	for i, b := range c.batches {
		encoded[i] = b.Append(nil)
	}
	return encoded
}

const testShards = 4

func testShardOf(id actor.ID) uint32 { return uint32(binary.BigEndian.Uint64(id[:8]) % testShards) }

// Edge cases for key order: shared prefixes and extreme byte values.
var testKeys = []string{"", "\x00", "a", "a\x00", "a\xff", "ab", "b", "\xff", "\xff\xff", strings.Repeat("k", 300)}

// batchGenerator produces random batches over few objects, keys and sockets, so that they often
// collide.
type batchGenerator struct {
	random     *rand.Rand
	objects    []actor.ID
	valueBytes int // the longest value
}

func newBatchGenerator(random *rand.Rand) *batchGenerator {
	m := &batchGenerator{random: random, valueBytes: 8}
	for i := range byte(testShards) {
		// Use IDs that are adjacent in key order, and the shard's highest ID.
		m.objects = append(m.objects, actor.ID{7: i}, actor.ID{7: i, 31: 1})
		last := actor.ID(bytes.Repeat([]byte{0xff}, len(actor.ID{})))
		last[7] -= i
		m.objects = append(m.objects, last)
	}
	return m
}

func (m *batchGenerator) chance(percent int) bool { return m.random.IntN(100) < percent }

func (m *batchGenerator) call(index uint64) *applyCall {
	c := &applyCall{shard: uint32(m.random.IntN(testShards)), index: index}
	for range m.random.IntN(5) {
		b := m.batch()
		for testShardOf(b.Object) != c.shard {
			b.Object = pick(m, m.objects)
		}
		c.batches = append(c.batches, b)
	}
	if m.chance(80) {
		c.header = binary.BigEndian.AppendUint64(nil, m.random.Uint64())
	}
	return c
}

func (m *batchGenerator) batch() *record.Batch {
	b := &record.Batch{Object: pick(m, m.objects)}
	if m.chance(70) {
		b.Class, b.Name = "Counter", pick(m, []string{"", "alpha"})
	}
	if m.chance(15) {
		b.Version = pick(m, []*int{new(0), new(1), new(300)})
	}
	b.Wipe = m.chance(8)
	b.DeleteIfEmpty = m.chance(15)
	if m.chance(15) {
		b.Frame = m.random.Uint64N(100)
	}
	deletes := pick(m, []int{10, 90})
	for _, key := range slices.Sorted(slices.Values(testKeys)) {
		if !m.chance(25) {
			continue
		}
		w := record.Write{Key: key, Delete: m.chance(deletes)}
		if !w.Delete {
			w.Value = m.bytes(m.valueBytes)
		}
		b.Writes = append(b.Writes, w)
	}
	for number := range uint32(3) { // page_test.go covers patches to existing pages
		switch {
		case m.chance(10):
			b.Pages = append(b.Pages, record.ChangePage(number, nil, append([]byte{1}, m.bytes(m.valueBytes)...)))
		case m.chance(10):
			b.Pages = append(b.Pages, record.PageChange{Number: number})
		}
	}
	if m.chance(25) {
		b.Alarm = m.alarm()
	}
	for m.chance(35) {
		b.Sockets = append(b.Sockets, m.socket())
	}
	if m.chance(8) {
		b.Auto = pick(m, []*record.AutoReplyChange{{}, {}, {Reply: &actor.AutoReply{Request: "ping", Reply: "pong"}}})
	}
	if m.chance(20) {
		b.Outbox.Number, b.Outbox.Part = m.random.Uint64N(5), append([]byte{1}, m.bytes(m.valueBytes)...)
	}
	for number := range uint64(5) {
		if number > 0 && m.chance(10) {
			b.Outbox.Delivered = append(b.Outbox.Delivered, number)
		}
	}
	if m.chance(15) {
		b.Outbox.Acknowledged = pick(m, [][]record.GatewayAck{{}, {{Gateway: 7, Frame: 1}}, {{Gateway: 7, Frame: 2}, {Gateway: 9, Frame: 300}}})
	}
	for m.chance(25) {
		b.Idempotency = append(b.Idempotency, m.idempotency())
	}
	for m.chance(30) {
		c := record.JobChange{Job: m.job()}
		if m.chance(40) {
			c.If = m.job().Unchanged()
		}
		b.Jobs = append(b.Jobs, c)
	}
	if m.chance(10) {
		b.Quarantine = pick(m, []*record.QuarantineState{
			{}, {Class: "Counter", Marked: 7, Since: -1}, {Strikes: 2, LastStrike: 5, Quarantines: 1, Until: 9},
		})
	}
	return b
}

func (m *batchGenerator) job() record.Job {
	j := record.Job{Key: pick(m, []record.JobKey{
		record.JobAlarm.Key("a"), record.JobAlarm.Key("\xff"), record.JobCall.PeerKey(actor.ID{1}, 5), record.JobReceipt.PeerKey(actor.ID{1}, 5),
	})}
	if m.chance(50) {
		j.Due, j.Value = pick(m, []int64{1, 300}), []byte{1}
	}
	return j
}

func (m *batchGenerator) alarm() record.AlarmChange {
	times := []int64{-7, 0, 1, 10, 11, 20}
	c := record.AlarmChange{Op: pick(m, []record.AlarmOp{record.AlarmSet, record.AlarmSet, record.AlarmDelete})}
	if m.chance(40) {
		c.If = pick(m, times)
	}
	if c.Op == record.AlarmSet {
		c.Record = record.Alarm{Due: pick(m, times), Scheduled: pick(m, times), Retries: uint8(m.random.IntN(7))}
	}
	return c
}

func (m *batchGenerator) idempotency() record.IdempotencyChange {
	c := record.IdempotencyChange{
		Op: record.IdempotencyOp(1 + m.random.IntN(3)), Key: pick(m, []string{"a", "a\x00", "b", "\xff"}),
		Expires: pick(m, []int64{-7, 0, 1, 10, 20}),
	}
	if c.Op != record.IdempotencyExpired {
		c.Fingerprint = record.Fingerprint{0: byte(m.random.IntN(3))}
		c.Client = record.ClientID{0: byte(m.random.IntN(3))}
	}
	if c.Op == record.IdempotencyCompleted {
		c.Response = append([]byte{1}, m.bytes(m.valueBytes)...)
	}
	return c
}

func (m *batchGenerator) socket() record.SocketChange {
	c := record.SocketChange{Op: record.SocketOp(1 + m.random.IntN(8)), Socket: record.NewSocketID(m.random.Uint64N(2), m.random.Uint64N(2))}
	switch c.Op {
	case record.SocketOpen:
		c.Tags = pick(m, [][]string{nil, {"x"}, {"x", "y"}})
		c.Protocol = pick(m, []string{"", "chat"})
	case record.SocketAttach:
		c.Attachment = pick(m, [][]byte{nil, {}, []byte("note")})
	case record.SocketMessage:
		c.Number = m.random.Uint64N(50)
	case record.SocketSession:
		c.Number = m.random.Uint64N(50)
		c.Session = record.Session{0: byte(m.random.IntN(3))}
		c.Conn = pick(m, []actor.SocketID{c.Socket, record.NewSocketID(2, 3)})
	case record.SocketIdentity:
		c.Identity = actor.Identity{Issuer: "issuer", Subject: pick(m, []string{"alice", "bob"}), Claims: pick(m, []actor.Claims{"", "{}"})}
	case record.SocketSubscriptions:
		for id := range m.random.Uint64N(3) {
			c.Attachment = record.AppendSubscriptions(c.Attachment, record.Subscription{ID: id, Channel: pick(m, []string{"chat", "match"})})
		}
	case record.SocketSuspected:
		c.Attachment = pick(m, [][]byte{nil, {}})
	case record.SocketClosed:
	}
	return c
}

func (m *batchGenerator) bytes(most int) []byte {
	b := make([]byte, m.random.IntN(most+1))
	for i := range b {
		b[i] = byte(m.random.Uint32())
	}
	return b
}

func pick[T any](m *batchGenerator, from []T) T { return from[m.random.IntN(len(from))] }

func TestGeneratedBatchesAreCanonical(t *testing.T) {
	gen := newBatchGenerator(rand.New(rand.NewPCG(1, 2)))
	for range 200 {
		data := gen.batch().Append(nil)
		b, err := record.DecodeBatch(data)
		if err != nil {
			t.Fatalf("DecodeBatch(%x): %v", data, err)
		}
		if again := b.Append(nil); !bytes.Equal(again, data) {
			t.Errorf("a batch with two encodings:\n%x\n%x", data, again)
		}
	}
}

func counterBatch(object actor.ID) *record.Batch {
	return &record.Batch{Object: object, Class: "Counter", Name: "alpha", Writes: []record.Write{{Key: "count", Value: []byte("\x01123456")}}}
}
