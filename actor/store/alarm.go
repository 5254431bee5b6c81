package store

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// alarmEdit is an object's alarm while batches are applied. Nothing of it is written before
// flush. The zero value knows nothing yet: most batches do not need it.
type alarmEdit struct {
	loaded    bool
	stored    bool  // the database has an alarm
	storedDue int64 // and it is due then
	exists    bool  // there will be an alarm
	now       record.Alarm
	dirty     bool // it differs from the database's
	set       bool // a batch of this run set it
}

func (e *alarmEdit) load(a *applier, id actor.ID) error {
	if e.loaded {
		return nil
	}
	e.loaded = true
	data, ok, err := getCopy(a.store.db, a.objectKey(kindAlarm, id))
	if !ok || err != nil {
		return err
	}
	e.now, err = decodeAlarm(data)
	e.stored = true
	e.exists = true
	e.storedDue = e.now.Due
	return err
}

// drop removes the alarm, which is loaded.
func (e *alarmEdit) drop() {
	if e.exists {
		e.exists = false
		e.now = record.Alarm{}
		e.dirty = true
	}
}

func (e *alarmEdit) change(a *applier, id actor.ID, c record.AlarmChange) error {
	if c.Op == record.AlarmKeep {
		return nil
	}
	if err := e.load(a, id); err != nil {
		return err
	}
	if c.If != 0 && (!e.exists || e.now.Due != c.If) {
		return nil
	}
	if c.Op == record.AlarmDelete {
		e.drop()
		return nil
	}
	e.now = c.Record
	// 0 means "none" to DueAlarms and to AlarmChange.If, and every time up to
	// 1970 means "at once".
	e.now.Due = max(e.now.Due, 1)
	e.exists = true
	e.dirty = true
	e.set = true
	return nil
}

// flush writes the alarm, and its place in the order of due times, if they changed.
func (e *alarmEdit) flush(a *applier, id actor.ID) error {
	if !e.dirty {
		return nil
	}
	if e.stored {
		a.key = appendDueKey(a.key[:0], a.shard, e.storedDue, id)
		if err := a.out.Delete(a.key, nil); err != nil {
			return err
		}
	}
	if !e.exists {
		return a.out.Delete(a.objectKey(kindAlarm, id), nil)
	}
	a.value = record.AppendAlarm(append(a.value[:0], recordVersion), e.now)
	if err := a.out.Set(a.objectKey(kindAlarm, id), a.value, nil); err != nil {
		return err
	}
	a.key = appendDueKey(a.key[:0], a.shard, e.now.Due, id)
	return a.out.Set(a.key, a.value, nil)
}
