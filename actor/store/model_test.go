package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// storeModel is a map-based reference implementation of Store.
type storeModel struct {
	objects   map[actor.ID]*modelObject
	positions map[uint32]modelPosition
}

type modelPosition struct {
	index  uint64
	header string
}

type modelObject struct {
	record      *ObjectRecord
	keys        map[string]string
	pages       map[uint32]string
	alarm       *record.Alarm
	sockets     []Socket
	accepted    uint64
	Outbox      map[uint64]string
	quarantine  record.QuarantineState
	idempotency map[string]IdempotencyRecord
	jobs        map[record.JobKey]record.Job
}

// jobUsage returns the totals of the object's jobs, without LastCall.
func (o *modelObject) jobUsage() (totals record.JobTotals) {
	for _, j := range o.jobs {
		totals.Add(j, 1)
	}
	totals.LastCall = 0
	return totals
}

func (o *modelObject) empty() bool {
	return len(o.keys)+len(o.pages) == 0 && o.alarm == nil && len(o.sockets) == 0 && o.jobUsage().Alarms.Count == 0
}

func (o *modelObject) changeJob(c record.JobChange) {
	stored := o.jobs[c.If.Key]
	if stored.Key = c.If.Key; c.If.Key != "" && stored.Unchanged() != c.If {
		return
	}
	if o.jobs[c.Key] = c.Job; c.Value == nil {
		delete(o.jobs, c.Key)
	}
}

func checkJobs(s *Store, id actor.ID, o *modelObject) error {
	jobs := make(map[record.JobKey]record.Job)
	if err := s.Jobs(id, Range{}, func(j record.Job) bool { jobs[j.Key] = j; return true }); err != nil || !reflect.DeepEqual(jobs, o.jobs) {
		return fmt.Errorf("Jobs = %v, %w, want %v", jobs, err, o.jobs)
	}
	for _, j := range jobs {
		indexed := false
		err := s.DueJobs(testShardOf(id), j.Key.Kind(), j.Due, func(due DueJob) bool {
			indexed = due == DueJob{id, j.Key, j.Due}
			return !indexed
		})
		if !indexed {
			return fmt.Errorf("DueJobs lacks %v: %w", j, err)
		}
	}
	totals, err := s.JobTotals(id)
	if totals.LastCall = 0; err != nil || totals != o.jobUsage() {
		return fmt.Errorf("JobTotals = %v, %w, want %v", totals, err, o.jobUsage())
	}
	return nil
}

func newStoreModel() *storeModel {
	return &storeModel{objects: make(map[actor.ID]*modelObject), positions: make(map[uint32]modelPosition)}
}

func (m *storeModel) apply(call *applyCall) {
	for _, b := range call.batches {
		m.batch(b)
	}
	m.positions[call.shard] = modelPosition{index: call.index, header: string(call.header)}
}

func (m *storeModel) object(id actor.ID) *modelObject {
	o := m.objects[id]
	if o == nil {
		o = &modelObject{
			keys: make(map[string]string), pages: make(map[uint32]string), Outbox: make(map[uint64]string),
			idempotency: make(map[string]IdempotencyRecord), jobs: make(map[record.JobKey]record.Job),
		}
		m.objects[id] = o
	}
	return o
}

func (m *storeModel) batch(b *record.Batch) {
	o := m.object(b.Object)
	o.mergeMetadata(b)
	if b.Wipe {
		clear(o.keys)
		clear(o.pages)
		o.alarm = nil
		maps.DeleteFunc(o.jobs, func(key record.JobKey, _ record.Job) bool { return key.Kind() == record.JobAlarm })
	}
	for _, c := range b.Jobs {
		o.changeJob(c)
	}
	for _, c := range b.Pages {
		delete(o.pages, c.Number)
		if page, err := c.Apply(nil); c.Op == record.PageNew && err == nil {
			o.pages[c.Number] = string(page)
		}
	}
	for _, w := range b.Writes {
		if w.Delete {
			delete(o.keys, w.Key)
		} else {
			o.keys[w.Key] = string(w.Value)
		}
	}
	o.changeAlarm(b.Alarm)
	for _, c := range b.Sockets {
		o.changeSocket(c)
	}
	for _, number := range b.Outbox.Delivered {
		delete(o.Outbox, number)
	}
	if len(b.Outbox.Part) > 0 {
		o.Outbox[b.Outbox.Number] = string(b.Outbox.Part)
	}
	if all := b.Outbox.Acknowledged; len(all) > 0 {
		o.Outbox[gatewayAcksKey] = string(record.AppendGatewayAcks([]byte{recordVersion}, all))
	} else if all != nil {
		delete(o.Outbox, gatewayAcksKey)
	}
	for _, c := range b.Idempotency {
		o.changeIdempotency(c)
	}
	if b.Quarantine != nil {
		o.quarantine = *b.Quarantine
	}
	if b.DeleteIfEmpty && o.empty() && (o.record == nil || o.record.Auto == nil) {
		o.record = nil
		clear(o.Outbox)
	}
}

// mergeMetadata applies a batch's object metadata. A batch without any creates no record.
func (o *modelObject) mergeMetadata(b *record.Batch) {
	if o.record == nil {
		if b.Class == "" && b.Name == "" && b.Version == nil && b.Frame == 0 && b.Auto == nil && len(b.Sockets) == 0 {
			return
		}
		o.record = &ObjectRecord{}
		o.accepted = 0
	}
	o.record.Class = cmp.Or(o.record.Class, b.Class)
	o.record.Name = cmp.Or(o.record.Name, b.Name)
	if b.Version != nil {
		o.record.Version = *b.Version
	}
	o.record.Frame = max(o.record.Frame, b.Frame)
	if b.Auto != nil {
		o.record.Auto = b.Auto.Reply
	}
}

func (o *modelObject) changeIdempotency(c record.IdempotencyChange) {
	switch c.Op {
	case record.IdempotencyStarted, record.IdempotencyCompleted:
		o.idempotency[c.Key] = IdempotencyRecord{Expires: c.Expires, Client: c.Client, Fingerprint: c.Fingerprint, Response: c.Response}
	case record.IdempotencyExpired:
		if o.idempotency[c.Key].Expires == c.Expires {
			delete(o.idempotency, c.Key)
		}
	}
}

func (o *modelObject) changeAlarm(c record.AlarmChange) {
	if c.If != 0 && (o.alarm == nil || o.alarm.Due != c.If) {
		return
	}
	switch c.Op {
	case record.AlarmKeep:
	case record.AlarmDelete:
		o.alarm = nil
	case record.AlarmSet:
		a := c.Record
		if a.Due <= 0 {
			a.Due = 1
		}
		o.alarm = &a
	}
}

func (o *modelObject) changeSocket(c record.SocketChange) {
	at := slices.IndexFunc(o.sockets, func(s Socket) bool { return s.Socket == c.Socket })
	if c.Op == record.SocketOpen {
		if at >= 0 {
			o.sockets = slices.Delete(o.sockets, at, at+1)
		}
		o.accepted++
		o.sockets = append(o.sockets, Socket{Socket: c.Socket, Conn: c.Socket, Tags: c.Tags, Protocol: c.Protocol, Sequence: o.accepted})
		return
	}
	if at < 0 {
		return
	}
	switch c.Op {
	case record.SocketClosed:
		o.sockets = slices.Delete(o.sockets, at, at+1)
	case record.SocketAttach:
		o.sockets[at].Attachment = c.Attachment
	case record.SocketMessage:
		o.sockets[at].Number = max(o.sockets[at].Number, c.Number)
	case record.SocketSession:
		o.sockets[at].Session, o.sockets[at].Conn, o.sockets[at].Number = c.Session, c.Conn, c.Number
	case record.SocketIdentity:
		o.sockets[at].Identity = c.Identity
	case record.SocketSubscriptions:
		o.sockets[at].Subscriptions, _ = record.DecodeSubscriptions(c.Attachment) // the generator has encoded them
	case record.SocketSuspected:
		o.sockets[at].Suspected = c.Attachment != nil
	case record.SocketOpen:
	}
}

// records returns the number of records that the database must have.
func (m *storeModel) records() int {
	n := len(m.positions)
	for _, o := range m.objects {
		if o.record != nil {
			n++
		}
		n += len(o.keys) + 2*len(o.pages) // each page has a checksum
		if o.alarm != nil {
			n += 2
		}
		if o.quarantine != (record.QuarantineState{}) {
			n++
		}
		if n += 2 * len(o.jobs); o.jobUsage() != (record.JobTotals{}) {
			n++
		}
		if len(o.idempotency) > 0 {
			n += 2*len(o.idempotency) + 1
			clients := make(map[record.ClientID]bool)
			for _, stored := range o.idempotency {
				if stored.Client != (record.ClientID{}) {
					clients[stored.Client] = true
				}
			}
			n += len(clients)
		}
		n += 2*len(o.sockets) + len(o.Outbox)
		for _, s := range o.sockets {
			for _, stored := range []bool{
				s.Attachment != nil, !s.Identity.Anonymous(), s.Session != (record.Session{}) || s.Conn != s.Socket,
				s.Subscriptions != nil, s.Suspected,
			} {
				if stored {
					n++
				}
			}
		}
	}
	return n
}

// checkStore compares the store's observable state with the model.
func checkStore(s *Store, m *storeModel) error {
	for shard := range uint32(testShards) {
		index, header, err := s.Position(shard)
		if err != nil {
			return err
		}
		if got := (modelPosition{index, string(header)}); got != m.positions[shard] {
			return fmt.Errorf("Position(%d) = %v, want %v", shard, got, m.positions[shard])
		}
		if err := checkShard(s, m, shard); err != nil {
			return err
		}
	}
	for id, o := range m.objects {
		if err := checkObject(s, id, o); err != nil {
			return fmt.Errorf("object %v: %w", id, err)
		}
	}
	if err := checkNameIndex(s); err != nil {
		return err
	}
	records, err := rawRecords(s, nil, nil)
	if err == nil && len(records) != m.records() {
		err = fmt.Errorf("the database has %d records, want %d", len(records), m.records())
	}
	return err
}

func checkObject(s *Store, id actor.ID, o *modelObject) error {
	record, ok, err := s.Object(id)
	if err != nil {
		return err
	}
	if ok != (o.record != nil) || ok && !reflect.DeepEqual(record, *o.record) {
		return fmt.Errorf("Object = %+v, %v, want %+v", record, ok, o.record)
	}
	pages := make(map[uint32]string)
	if err := s.Pages(id, func(number uint32, page []byte) error { pages[number] = string(page); return nil }); err != nil {
		return err
	}
	if !maps.Equal(pages, o.pages) {
		return fmt.Errorf("Pages = %v, want %v", pages, o.pages)
	}
	alarm, ok, err := s.Alarm(id)
	if err != nil {
		return err
	}
	if ok != (o.alarm != nil) || ok && alarm != *o.alarm {
		return fmt.Errorf("Alarm = %+v, %v, want %+v", alarm, ok, o.alarm)
	}
	sockets, err := s.Sockets(id)
	if err != nil {
		return err
	}
	if len(sockets)+len(o.sockets) > 0 && !reflect.DeepEqual(sockets, o.sockets) {
		return fmt.Errorf("Sockets = %+v, want %+v", sockets, o.sockets)
	}
	outbox, err := rawOutbox(s, id)
	if err != nil {
		return err
	}
	if !maps.Equal(outbox, o.Outbox) {
		return fmt.Errorf("outbox = %v, want %v", outbox, o.Outbox)
	}
	if err := cmp.Or(checkIdempotency(s, id, o), checkJobs(s, id, o)); err != nil {
		return err
	}
	quarantine, err := s.QuarantineState(id)
	if err != nil {
		return err
	}
	if quarantine != o.quarantine {
		return fmt.Errorf("QuarantineState = %+v, want %+v", quarantine, o.quarantine)
	}
	wantEmpty := o.empty()
	empty, err := s.Empty(id)
	if err != nil {
		return err
	}
	if empty != wantEmpty {
		return fmt.Errorf("Empty = %v, want %v", empty, wantEmpty)
	}
	for _, key := range testKeys {
		value, ok, err := s.Get(id, key)
		if err != nil {
			return err
		}
		if want, wantOK := o.keys[key]; ok != wantOK || string(value) != want {
			return fmt.Errorf("Get(%q) = %q, %v, want %q, %v", key, value, ok, want, wantOK)
		}
	}
	return checkList(s, id, o, Range{})
}

func checkList(s *Store, id actor.ID, o *modelObject, r Range) error {
	var got, want []string
	err := s.List(id, r, func(key string, value []byte) bool {
		got = append(got, key+"="+string(value))
		return true
	})
	if err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(o.keys)) {
		if key >= r.From && (!r.HasTo || key < r.To) {
			want = append(want, key+"="+o.keys[key])
		}
	}
	if r.Reverse {
		slices.Reverse(want)
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("List(%+v) = %q, want %q", r, got, want)
	}
	return nil
}

func checkShard(s *Store, m *storeModel, shard uint32) error {
	var want []DueAlarm
	var ids []actor.ID
	for id, o := range m.objects {
		if testShardOf(id) != shard {
			continue
		}
		if o.record != nil {
			ids = append(ids, id)
		}
		if o.alarm != nil {
			want = append(want, DueAlarm{Object: id, Alarm: *o.alarm})
		}
	}
	slices.SortFunc(want, func(a, b DueAlarm) int {
		return cmp.Or(cmp.Compare(a.Due, b.Due), bytes.Compare(a.Object[:], b.Object[:]))
	})
	if err := checkDue(s, shard, want); err != nil {
		return err
	}
	if err := checkExpiries(s, m, shard); err != nil {
		return err
	}
	slices.SortFunc(ids, func(a, b actor.ID) int { return bytes.Compare(a[:], b[:]) })
	var got []actor.ID
	if err := s.Objects(shard, actor.ID{}, func(id actor.ID, _ ObjectRecord) bool {
		got = append(got, id)
		return true
	}); err != nil {
		return err
	}
	if !slices.Equal(got, ids) {
		return fmt.Errorf("Objects(%d) = %v, want %v", shard, got, ids)
	}
	return nil
}

// checkDue checks DueAlarms at every relevant cutoff time.
func checkDue(s *Store, shard uint32, all []DueAlarm) error {
	for limit := 0; limit <= len(all)+1; limit++ {
		for _, until := range []int64{-1, 0, 1, 10, 11, 20, 1 << 50} {
			due, next, err := s.DueAlarms(shard, math.MinInt64, until, limit)
			if err != nil {
				return err
			}
			n := 0
			for n < len(all) && n < limit && all[n].Due <= until {
				n++
			}
			var wantNext int64
			if n < len(all) {
				wantNext = all[n].Due
			}
			if !slices.Equal(due, all[:n]) || next != wantNext {
				return fmt.Errorf("DueAlarms(%d, %d, %d) = %v, %d, want %v, %d", shard, until, limit, due, next, all[:n], wantNext)
			}
		}
	}
	return nil
}

// gatewayAcksKey is the map key of the gateway positions in a modeled outbox.
const gatewayAcksKey = math.MaxUint64

// rawOutbox returns the parts of an object's outbox, not decoded.
func rawOutbox(s *Store, id actor.ID) (map[uint64]string, error) {
	first := appendObjectKey(nil, s.prefixOf(id), kindOutbox, id)
	outbox := make(map[uint64]string)
	err := s.scan(pebble.IterOptions{LowerBound: first, UpperBound: prefixEnd(first)}, false, func(key, value []byte) (bool, error) {
		number := uint64(gatewayAcksKey)
		if len(key) > objectKeyBytes {
			number = binary.BigEndian.Uint64(key[objectKeyBytes:])
		}
		outbox[number] = string(value)
		return true, nil
	})
	return outbox, err
}

// rawRecords returns the contents of the Pebble database as "key=value". If to is nil, it stops
// before the name index.
func rawRecords(s *Store, from, to []byte) ([]string, error) {
	if to == nil {
		to = []byte(localPrefix)
	}
	var records []string
	err := s.scan(pebble.IterOptions{LowerBound: from, UpperBound: to}, false, func(key, value []byte) (bool, error) {
		records = append(records, fmt.Sprintf("%x=%x", key, value))
		return true, nil
	})
	return records, err
}
