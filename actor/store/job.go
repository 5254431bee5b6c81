package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// DueJob is an entry in the index of jobs by kind and due time.
type DueJob struct {
	Object actor.ID
	Key    record.JobKey
	Due    int64
}

// Job returns a job. Its value is nil if it does not exist.
func (s *Store) Job(id actor.ID, key record.JobKey) (record.Job, error) {
	data, ok, err := s.get(appendJobKey(nil, s.prefixOf(id), id, key))
	if !ok || err != nil {
		return record.Job{Key: key}, err
	}
	return decodeJob(key, data)
}

// Jobs visits the object's jobs whose keys are in r, until visit returns false. visit may retain them.
func (s *Store) Jobs(id actor.ID, r Range, visit func(record.Job) bool) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.refs.Done()
	return s.jobsFrom(s.db, id, r, visit)
}

// JobRange returns the range of the job keys that have a prefix.
func JobRange(prefix record.JobKey) Range {
	return Range{From: string(prefix), To: string(prefixEnd([]byte(prefix))), HasTo: true}
}

func (s *Store) jobsFrom(from pebble.Reader, id actor.ID, r Range, visit func(record.Job) bool) error {
	if r.HasTo && r.To <= r.From {
		return nil
	}
	return s.scanFrom(from, r.within(appendJobKey(nil, s.prefixOf(id), id, "")), r.Reverse, func(key, value []byte) (bool, error) {
		job, err := decodeJob(record.JobKey(key[objectKeyBytes:]), bytes.Clone(value))
		return err == nil && visit(job), err
	})
}

// Jobs is like [Store.Jobs].
func (p *ObjectSnapshot) Jobs(r Range, visit func(record.Job) bool) error {
	return p.store.jobsFrom(p.at, p.id, r, visit)
}

// JobTotals returns the totals of an object's jobs.
func (s *Store) JobTotals(id actor.ID) (record.JobTotals, error) {
	data, ok, err := s.get(appendObjectKey(nil, s.prefixOf(id), kindJobTotals, id))
	if !ok || err != nil {
		return record.JobTotals{}, err
	}
	return decodeJobTotals(data)
}

// DueJobs visits the shard's jobs of one kind that are due at or after from, earliest first, until visit
// returns false. A recent from makes it cheap, because it need not skip the entries of deleted jobs.
func (s *Store) DueJobs(shard uint32, kind record.JobKind, from int64, visit func(DueJob) bool) error {
	start := binary.BigEndian.AppendUint64(nil, uint64(from))
	return s.scanShard(shard, []byte{kindJobDue, byte(kind)}, start, func(key, _ []byte) (bool, error) {
		job, ok := splitJobDueKey(key)
		if !ok {
			return false, fmt.Errorf("%w: job index key %x", record.ErrCorrupt, key)
		}
		return visit(job), nil
	})
}

func appendJobKey(dst []byte, prefix uint32, id actor.ID, key record.JobKey) []byte {
	return append(appendObjectKey(dst, prefix, kindJob, id), key...)
}

func appendJobDueKey(dst []byte, prefix uint32, j DueJob) []byte {
	dst = binary.BigEndian.AppendUint64(append(appendKindKey(dst, prefix, kindJobDue), j.Key[0]), uint64(j.Due))
	return append(append(dst, j.Object[:]...), j.Key[1:]...)
}

func splitJobDueKey(key []byte) (j DueJob, ok bool) {
	const rest = kindKeyBytes + 1 + 8 + len(actor.ID{})
	if len(key) < rest {
		return j, false
	}
	j.Due, j.Object = int64(binary.BigEndian.Uint64(key[kindKeyBytes+1:])), actor.ID(key[kindKeyBytes+1+8:])
	j.Key = record.JobKind(key[kindKeyBytes]).Key(string(key[rest:]))
	return j, j.Key.Valid()
}

func appendJob(dst []byte, j record.Job) []byte {
	return append(binary.AppendVarint(append(dst, recordVersion), j.Due), j.Value...)
}

// decodeJob returns a job whose value aliases data.
func decodeJob(key record.JobKey, data []byte) (record.Job, error) {
	r := newRecordReader(data)
	j := record.Job{Key: key, Due: r.Varint(), Value: r.Rest(record.MaxBlobBytes)}
	if !key.Valid() || j.Due <= 0 {
		r.Fail()
	}
	return j, finishRecord(&r, "job", data)
}

func appendJobTotals(dst []byte, t record.JobTotals) []byte {
	dst = append(dst, recordVersion)
	for _, n := range [...]int64{t.Calls.Count, t.Calls.Bytes, t.Alarms.Count, t.Alarms.Bytes} {
		dst = binary.AppendVarint(dst, n)
	}
	return binary.AppendUvarint(dst, t.LastCall)
}

func decodeJobTotals(data []byte) (record.JobTotals, error) {
	r := newRecordReader(data)
	t := record.JobTotals{
		Calls:  record.JobUsage{Count: r.Varint(), Bytes: r.Varint()},
		Alarms: record.JobUsage{Count: r.Varint(), Bytes: r.Varint()}, LastCall: r.Uvarint(),
	}
	return t, finishRecord(&r, "job totals", data)
}

// jobsEdit buffers the changes to an object's jobs until flush.
type jobsEdit struct {
	jobs         map[record.JobKey]*jobEdit
	totals       record.JobTotals
	storedTotals record.JobTotals
	loaded       bool // the totals are valid
}

type jobEdit struct {
	record.Job

	storedDue int64 // 0 if the job did not exist before this Apply
	dirty     bool
}

// dueJobs holds the earliest due time of the jobs that an Apply has stored, by kind.
type dueJobs map[record.JobKind]int64

func (e *objectEdit) job(a *applier, key record.JobKey) (*jobEdit, error) {
	if j := e.jobs.jobs[key]; j != nil {
		return j, nil
	}
	stored := record.Job{Key: key}
	a.key = appendJobKey(a.key[:0], a.prefix, e.id, key)
	_, err := getDecoded(a.store.db, a.key, func(data []byte) (record.Job, error) { return decodeJob(key, data) }, &stored)
	return e.jobs.add(stored), err
}

func (e *jobsEdit) add(stored record.Job) *jobEdit {
	if e.jobs == nil {
		e.jobs = make(map[record.JobKey]*jobEdit)
	}
	j := &jobEdit{Job: stored, storedDue: stored.Due}
	e.jobs[stored.Key] = j
	return j
}

func (e *objectEdit) loadJobTotals(a *applier) (err error) {
	if jobs := &e.jobs; !jobs.loaded {
		_, err = getDecoded(a.store.db, a.objectKey(kindJobTotals, e.id), decodeJobTotals, &jobs.storedTotals)
		jobs.loaded, jobs.totals = true, jobs.storedTotals
	}
	return err
}

func (e *objectEdit) changeJobs(a *applier, changes []record.JobChange) error {
	for _, c := range changes {
		if c.If.Key != "" {
			j, err := e.job(a, c.If.Key)
			if err != nil {
				return err
			}
			if j.Unchanged() != c.If {
				continue
			}
		}
		if err := e.setJob(a, c.Job); err != nil {
			return err
		}
	}
	return nil
}

func (e *objectEdit) setJob(a *applier, to record.Job) error {
	j, err := e.job(a, to.Key)
	if err != nil {
		return err
	}
	if totals := &e.jobs.totals; totals.Of(to.Key.Kind()) != nil {
		err = e.loadJobTotals(a)
		totals.Add(j.Job, -1)
		totals.Add(to, 1)
		if totals.Calls.Count == 0 {
			totals.LastCall = 0 // at once, or the result would depend on how batches are grouped
		}
	}
	j.Job, j.dirty = to, true
	return err
}

// removeJobs deletes all jobs of a kind, and returns them.
func (e *objectEdit) removeJobs(a *applier, kind record.JobKind) (removed []record.Job, err error) {
	err = a.store.jobsFrom(a.store.db, e.id, JobRange(kind.Key("")), func(stored record.Job) bool {
		if e.jobs.jobs[stored.Key] == nil {
			e.jobs.add(stored)
		}
		return true
	})
	for key, j := range e.jobs.jobs {
		if key.Kind() == kind && j.Value != nil && err == nil {
			removed = append(removed, j.Job)
			err = e.setJob(a, record.Job{Key: key})
		}
	}
	return removed, err
}

// wipeAlarms deletes the named alarms.
func (e *objectEdit) wipeAlarms(a *applier) error {
	if err := e.loadJobTotals(a); err != nil || e.jobs.totals.Alarms.Count == 0 {
		return err
	}
	_, err := e.removeJobs(a, record.JobAlarm)
	return err
}

// unstageAlarms removes the staged alarms. If swap is set, they replace the named alarms.
func (e *objectEdit) unstageAlarms(a *applier, swap bool) error {
	staged, err := e.removeJobs(a, record.JobStaged)
	if err != nil || !swap {
		return err
	}
	err = e.wipeAlarms(a)
	for _, j := range staged {
		j.Key = record.JobAlarm.Key(string(j.Key[1:]))
		err = errors.Join(err, e.setJob(a, j))
	}
	return err
}

// flushJobs writes the changed jobs and their index entries. The keys are distinct, so map order does not matter.
func (e *objectEdit) flushJobs(a *applier) error {
	jobs := e.jobs
	e.jobs = jobsEdit{}
	for _, j := range jobs.jobs {
		if err := j.flush(a, e.id); err != nil {
			return err
		}
	}
	switch jobs.totals {
	case jobs.storedTotals:
		return nil
	case record.JobTotals{}:
		return a.out.Delete(a.objectKey(kindJobTotals, e.id), nil)
	}
	a.value = appendJobTotals(a.value[:0], jobs.totals)
	return a.out.Set(a.objectKey(kindJobTotals, e.id), a.value, nil)
}

func (j *jobEdit) flush(a *applier, id actor.ID) (err error) {
	if !j.dirty || j.Value == nil && j.storedDue == 0 {
		return nil
	}
	if kind := j.Key.Kind(); kind != record.JobStaged {
		if j.storedDue != 0 && j.storedDue != j.Due {
			err = a.out.Delete(appendJobDueKey(a.key[:0], a.prefix, DueJob{id, j.Key, j.storedDue}), nil)
		}
		if j.Value != nil && j.storedDue != j.Due {
			err = errors.Join(err, a.out.Set(appendJobDueKey(a.key[:0], a.prefix, DueJob{id, j.Key, j.Due}), nil, nil))
		}
		if first, ok := a.dueJobs[kind]; j.Value != nil && (!ok || j.Due < first) {
			a.dueJobs[kind] = j.Due
		}
	}
	if a.key = appendJobKey(a.key[:0], a.prefix, id, j.Key); j.Value == nil {
		return errors.Join(err, a.out.Delete(a.key, nil))
	}
	a.value = appendJob(a.value[:0], j.Job)
	return errors.Join(err, a.out.Set(a.key, a.value, nil))
}
