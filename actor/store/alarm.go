package store

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// alarmEdit buffers changes to an object's alarm until flush. It is loaded on demand.
type alarmEdit struct {
	loaded    bool
	stored    bool // an alarm existed before this Apply
	storedDue int64
	exists    bool // an alarm exists now
	current   record.Alarm
	dirty     bool
	set       bool // a batch in this Apply set the alarm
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
	e.current, err = decodeAlarm(data)
	e.stored = true
	e.exists = true
	e.storedDue = e.current.Due
	return err
}

// drop deletes the alarm, which must be loaded.
func (e *alarmEdit) drop() {
	if e.exists {
		e.exists = false
		e.current = record.Alarm{}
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
	if c.If != 0 && (!e.exists || e.current.Due != c.If) {
		return nil
	}
	if c.Op == record.AlarmDelete {
		e.drop()
		return nil
	}
	e.current = c.Record
	// DueAlarms and AlarmChange.If use 0 for "none", so store at least 1. That time is also in the past.
	e.current.Due = max(e.current.Due, 1)
	e.exists = true
	e.dirty = true
	e.set = true
	return nil
}

// flush writes the alarm and its due-time index entry if they changed.
func (e *alarmEdit) flush(a *applier, id actor.ID) error {
	if !e.dirty {
		return nil
	}
	if e.stored {
		a.key = appendDueKey(a.key[:0], a.prefix, e.storedDue, id)
		if err := a.out.Delete(a.key, nil); err != nil {
			return err
		}
	}
	if !e.exists {
		return a.out.Delete(a.objectKey(kindAlarm, id), nil)
	}
	a.value = record.AppendAlarm(append(a.value[:0], recordVersion), e.current)
	if err := a.out.Set(a.objectKey(kindAlarm, id), a.value, nil); err != nil {
		return err
	}
	a.key = appendDueKey(a.key[:0], a.prefix, e.current.Due, id)
	return a.out.Set(a.key, a.value, nil)
}
