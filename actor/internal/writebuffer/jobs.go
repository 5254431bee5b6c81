package writebuffer

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Jobs is an object's view of its jobs, including uncommitted changes.
//
// A job is changed either by a write or by a note. Writes come from the class, and belong to its
// transactions. Notes are the runtime's record of a running call. A note is not an effect of a handler, is
// never rolled back, and is dropped if the same batch has a write of that job.
type Jobs struct {
	// Immutable.
	buffer *Buffer
	store  *store.Store
	object actor.ID

	writes, notes map[record.JobKey]record.Job // of the open batch
	bytes         int                          // the size of both
	undo          []jobUndo
	sealed        map[record.JobKey]sealedJob
	batches       []sealedJobs
	watched       map[record.JobKey]bool // true once a write has irrevocably replaced the job

	last record.CallID // zero until NextID is called

	// estimate is not below the true totals. Jobs leave without the activation's knowledge, so it is
	// counted again from time to time.
	estimate   record.JobTotals
	counted    bool
	sinceCount record.JobUsage
}

type jobUndo struct {
	key record.JobKey
	old record.Job // its key is empty if the open batch had no write
}

type sealedJob struct {
	record.Job

	batch uint64
}

type sealedJobs struct {
	number  uint64
	changes []record.JobChange
}

// Jobs returns the object's jobs. The arguments must be the same in each call.
func (w *Buffer) Jobs(from *store.Store, object actor.ID) *Jobs {
	if w.jobs == nil {
		w.jobs = &Jobs{
			buffer: w, store: from, object: object, writes: make(map[record.JobKey]record.Job), notes: make(map[record.JobKey]record.Job),
			sealed: make(map[record.JobKey]sealedJob), watched: make(map[record.JobKey]bool),
		}
	}
	return w.jobs
}

// Get returns a job. Its value is nil if it does not exist.
func (j *Jobs) Get(key record.JobKey) (record.Job, error) {
	if job, ok := j.uncommitted(key); ok {
		return job, nil
	}
	if key.Kind() == record.JobAlarm && j.wiping() {
		return record.Job{Key: key}, nil
	}
	return j.store.Job(j.object, key)
}

func (j *Jobs) uncommitted(key record.JobKey) (record.Job, bool) {
	if job, ok := j.writes[key]; ok {
		return job, true
	}
	if job, ok := j.notes[key]; ok {
		return job, true
	}
	sealed, ok := j.sealed[key]
	return sealed.Job, ok
}

func (j *Jobs) allUncommitted() map[record.JobKey]record.Job {
	all := make(map[record.JobKey]record.Job, len(j.sealed)+len(j.writes))
	for key, sealed := range j.sealed {
		all[key] = sealed.Job
	}
	maps.Copy(all, j.notes)
	maps.Copy(all, j.writes)
	return all
}

// wiping reports whether an uncommitted batch deletes the stored alarms.
func (j *Jobs) wiping() bool { return j.buffer.wiped > j.buffer.confirmed }

// AlarmsIn is like Buffer.WritesIn for the named alarms. A running alarm counts as deleted.
func (j *Jobs) AlarmsIn(r store.Range) (writes []record.Write, hidden bool) {
	all := j.allUncommitted()
	for key := range j.watched {
		if _, written := j.writes[key]; !written && !j.watched[key] {
			all[key] = record.Job{}
		}
	}
	for key, job := range all {
		if key.Kind() == record.JobAlarm && r.Contains(string(key)) {
			writes = append(writes, record.Write{Key: string(key), Value: job.Value, Delete: job.Value == nil})
		}
	}
	slices.SortFunc(writes, func(a, b record.Write) int { return cmp.Compare(a.Key, b.Key) })
	return writes, j.wiping()
}

// NextID returns the ID for a new call or alarm. Its number is above that of every pending call.
func (j *Jobs) NextID() (record.CallID, error) {
	if j.last == (record.CallID{}) {
		totals, err := j.store.JobTotals(j.object)
		if err != nil {
			return record.CallID{}, err
		}
		j.last = record.CallID{Stream: rand.Uint64(), Number: totals.LastCall} //nolint:gosec // it need not be secret
	}
	j.last.Number++
	return j.last, nil
}

// recountJobs and recountBytes limit how far the estimate exceeds the totals.
const (
	recountJobs  = 1024
	recountBytes = 4 << 20
)

// UsageWith returns the usage of the job's kind after a write of the job. The result may be slightly too
// high, but not if it exceeds limit.
func (j *Jobs) UsageWith(job record.Job, limit record.JobUsage) (record.JobUsage, error) {
	totals := j.estimate
	totals.Add(job, 1)
	usage := totals.Of(job.Key.Kind())
	stale := j.sinceCount.Count >= int64(max(recountJobs, len(j.writes)/2)) || j.sinceCount.Bytes >= recountBytes
	if j.counted && !stale && usage.Count <= limit.Count && usage.Bytes <= limit.Bytes {
		return *usage, nil
	}
	if err := j.recount(); err != nil {
		return record.JobUsage{}, err
	}
	old, err := j.Get(job.Key)
	totals = j.estimate
	totals.Add(old, -1)
	totals.Add(job, 1)
	return *totals.Of(job.Key.Kind()), err
}

func (j *Jobs) recount() error {
	totals, err := j.store.JobTotals(j.object)
	if err != nil {
		return err
	}
	if j.wiping() {
		totals.Alarms = record.JobUsage{}
	}
	for key, job := range j.allUncommitted() {
		totals.Add(job, 1)
		if key.Kind() == record.JobAlarm && !j.wiping() {
			stored, err := j.store.Job(j.object, key)
			if err != nil {
				return err
			}
			totals.Add(stored, -1)
		}
	}
	j.estimate, j.counted, j.sinceCount = totals, true, record.JobUsage{}
	return nil
}

// Write stores a job for the class, or deletes it if its value is nil.
func (j *Jobs) Write(job record.Job) {
	w := j.buffer
	w.modified, w.checkpoint = true, false
	if w.depth > 0 {
		j.undo = append(j.undo, jobUndo{job.Key, j.writes[job.Key]})
	}
	j.set(j.writes, job)
	j.estimate.Add(job, 1)
	j.sinceCount.Count++
	j.sinceCount.Bytes += int64(job.Size())
	// The batch creates the object's record, which a call does not need.
	w.stored.maybeEmpty = w.stored.maybeEmpty || job.Value == nil || !w.stored.exists && job.Key.Kind() == record.JobCall
}

// Note stores a job for the runtime, or deletes it if its value is nil. It does nothing if the job was
// replaced since Watch.
func (j *Jobs) Note(job record.Job) {
	if j.watched[job.Key] {
		return
	}
	j.set(j.notes, job)
	if job.Key.Kind() == record.JobAlarm && job.Value == nil {
		j.buffer.stored.maybeEmpty = true
	}
}

func (j *Jobs) set(in map[record.JobKey]record.Job, job record.Job) {
	j.unset(in, job.Key)
	in[job.Key] = job
	j.bytes += job.Size()
}

func (j *Jobs) unset(in map[record.JobKey]record.Job, key record.JobKey) {
	if old, ok := in[key]; ok {
		j.bytes -= old.Size()
		delete(in, key)
	}
}

// Watch marks a job as running until the returned function is called, which reports whether the class has
// replaced or deleted the job meanwhile.
func (j *Jobs) Watch(key record.JobKey) (stop func() (replaced bool)) {
	j.watched[key] = false
	return func() bool {
		_, written := j.writes[key]
		replaced := j.watched[key] || written
		delete(j.watched, key)
		return replaced
	}
}

// The following methods accept a nil receiver.

func (j *Jobs) size() int {
	if j == nil {
		return 0
	}
	return j.bytes
}

func (j *Jobs) hasWrites() bool { return j != nil && len(j.writes) > 0 }

func (j *Jobs) savepoint() int {
	if j == nil {
		return 0
	}
	return len(j.undo)
}

// endTransaction must be called after the buffer's depth has decreased.
func (j *Jobs) endTransaction(savepoint int, keep bool) {
	if j == nil {
		return
	}
	if !keep {
		for _, u := range slices.Backward(j.undo[savepoint:]) {
			if j.unset(j.writes, u.key); u.old.Key != "" {
				j.set(j.writes, u.old)
			}
		}
		j.undo, j.counted = j.undo[:savepoint], false
	}
	if j.buffer.depth == 0 {
		j.undo = nil
	}
}

func (j *Jobs) wipeAlarms() {
	if j == nil {
		return
	}
	for key := range j.allUncommitted() {
		if key.Kind() == record.JobAlarm {
			j.unset(j.writes, key)
			j.unset(j.notes, key)
			delete(j.sealed, key)
		}
	}
	for key := range j.watched {
		j.watched[key] = key.Kind() == record.JobAlarm
	}
}

// seal returns the changes of the open batch, which has the given number.
func (j *Jobs) seal(number uint64) (changes []record.JobChange) {
	if j.size() == 0 {
		return nil
	}
	for key := range j.watched {
		if _, written := j.writes[key]; written {
			j.watched[key] = true
		}
	}
	maps.Copy(j.notes, j.writes)
	for key, job := range j.notes {
		j.sealed[key] = sealedJob{job, number}
		changes = append(changes, record.JobChange{Job: job})
	}
	slices.SortFunc(changes, func(a, b record.JobChange) int { return cmp.Compare(a.Key, b.Key) })
	j.batches = append(j.batches, sealedJobs{number, changes})
	j.writes, j.notes, j.bytes = emptied(j.writes), emptied(j.notes), 0
	return changes
}

// commit drops the changes of batches up to number, which are now in the store.
func (j *Jobs) commit(number uint64) {
	if j == nil || len(j.batches) == 0 {
		return
	}
	large := false
	for ; len(j.batches) > 0 && j.batches[0].number <= number; j.batches = j.batches[1:] {
		large = large || len(j.sealed) > maxReusedJobs
		for _, c := range j.batches[0].changes {
			if j.sealed[c.Key].batch == j.batches[0].number {
				delete(j.sealed, c.Key)
			}
		}
		j.batches[0] = sealedJobs{}
	}
	if large && len(j.sealed) == 0 {
		j.sealed = make(map[record.JobKey]sealedJob)
	}
}

// maxReusedJobs is the size above which a map is replaced when it is emptied, because maps never shrink.
const maxReusedJobs = 8

func emptied(m map[record.JobKey]record.Job) map[record.JobKey]record.Job {
	if len(m) > maxReusedJobs {
		return make(map[record.JobKey]record.Job)
	}
	clear(m)
	return m
}
