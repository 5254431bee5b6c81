package js

import (
	"errors"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// transactions are those of one object. Storage answers at once and pending work is refused
// in a transaction, so each ends in the turn in which it begins.
type transactions struct {
	open    []transaction  // each is a part of the one before
	waiting []engine.Value // functions that start one, begun while none was open
}

type transaction struct {
	tx     *actor.Transaction
	refuse engine.Value   // rejects the promise of who began it; undefined: there is none
	parts  []engine.Value // as waiting, begun while this was the innermost
}

func transactionFunctions() map[string]objectFunction {
	return map[string]objectFunction{"transact": transact, "begin": begin, "end": end}
}

// transact has a transaction start when the turn has nothing else to do. If it started at once, the code beside it would
// run within it, and lose its writes to a rollback.
func transact(o *object, args arguments) (engine.Value, error) {
	queue := o.transactions.queue()
	*queue = append(*queue, args.at(0).Dup())
	return engine.Undefined(), nil
}

// queue returns the transactions that may start now. While one is open only its own callback runs, so those that are
// begun then are its parts.
func (t *transactions) queue() *[]engine.Value {
	if len(t.open) == 0 {
		return &t.waiting
	}
	return &t.open[len(t.open)-1].parts
}

// next starts the transaction that waits first.
func (t *transactions) next() error {
	queue := t.queue()
	start := (*queue)[0]
	*queue = (*queue)[1:]
	defer start.Free()
	started, err := start.Call(engine.Undefined())
	started.Free()
	return err
}

// begin begins a transaction and returns its number.
func begin(o *object, args arguments) (engine.Value, error) {
	tx, err := o.state.Storage().Begin(o.vm.turn.ctx)
	if err != nil {
		return engine.Undefined(), err
	}
	o.transactions.open = append(o.transactions.open, transaction{tx: tx, refuse: args.at(0).Dup()})
	return engine.Number(float64(len(o.transactions.open) - 1)), nil
}

// end commits a transaction, or rolls it back with all that began in it and is open.
func end(o *object, args arguments) (engine.Value, error) {
	t, number, keep := &o.transactions, int(args.at(0).Int()), args.at(1).Truth()
	if number >= len(t.open) {
		return engine.Undefined(), actor.ErrRolledBack
	}
	tx := t.open[number].tx
	var err error
	if keep {
		if err = tx.Commit(); errors.Is(err, actor.ErrInTransaction) { // it stays open
			return engine.Undefined(), err
		}
	}
	tx.Rollback()
	t.forget(number)
	return engine.Undefined(), err
}

func (t *transactions) forget(from int) {
	over := t.open[from:]
	t.open = t.open[:from]
	for _, ended := range over {
		ended.refuse.Free()
		*t.queue() = append(*t.queue(), ended.parts...) // it has not waited for them
	}
}

// finish runs the transactions of a turn that has nothing else to do, one after the other. One that stays open can only
// wait for a part of its own, or for what never comes.
func (t *transactions) finish(v *vm) error {
	for len(t.open) > 0 || len(t.waiting) > 0 {
		if len(*t.queue()) > 0 {
			if err := t.next(); err != nil {
				return err
			}
		} else if err := t.abandon(v); err != nil {
			return err
		}
		if err := v.js.Drain(); err != nil {
			return err
		}
	}
	return nil
}

// abandon rolls back the innermost transaction, whose callback waits for what never comes.
func (t *transactions) abandon(v *vm) error {
	last := len(t.open) - 1
	t.open[last].tx.Rollback()
	refuse := t.open[last].refuse.Dup()
	defer refuse.Free()
	t.forget(last)
	if refuse.IsUndefined() {
		return nil
	}
	reason := v.js.Error("Error", "The callback of transaction() waits for something that never comes. It was rolled back.")
	defer reason.Free()
	_, err := refuse.Call(engine.Undefined(), reason)
	return err
}
