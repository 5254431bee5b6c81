package js

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// storageFunctions returns the key-value API. Its promises are already settled when JavaScript gets
// them, so no other event can run while a handler awaits storage.
func storageFunctions() map[string]objectHostFunction {
	return map[string]objectHostFunction{
		"get": get, "getMany": getMany, "put": put, "putMany": putMany, "deleteMany": deleteMany, "list": list, "deleteAll": deleteAll,
		"promiseGet": promised(get), "promisePut": promised(put),
		"getAlarm": getAlarm, "setAlarm": setAlarm, "deleteAlarm": deleteAlarm,
	}
}

// isEmptyKey reports whether key is "". Storage rejects that key, but a script may look it up as on Cloudflare.
func isEmptyKey(key string) bool { return key == "" }

func get(o *object, args arguments) (engine.Value, error) {
	key := args.at(0).Text()
	if isEmptyKey(key) {
		return engine.Undefined(), nil
	}
	value, ok, err := o.state.Storage().GetEncoded(o.vm.turn.ctx, actor.EncodingStructured, key)
	if err != nil || !ok {
		return engine.Undefined(), err
	}
	return o.vm.js.Decode(value)
}

func getMany(o *object, args arguments) (engine.Value, error) {
	keys, err := texts(args.at(0))
	if err != nil {
		return engine.Undefined(), err
	}
	slices.Sort(keys)
	var entries []actor.Entry
	size := 0
	for _, key := range slices.DeleteFunc(slices.Compact(keys), isEmptyKey) {
		value, ok, err := o.state.Storage().GetEncoded(o.vm.turn.ctx, actor.EncodingStructured, key)
		if err != nil {
			return engine.Undefined(), err
		}
		if size += len(value); size > actor.MaxListBytes {
			return engine.Undefined(), engine.RangeError("One get() cannot return more than %d bytes.", actor.MaxListBytes)
		}
		if ok {
			entries = append(entries, actor.Entry{Key: key, Value: value})
		}
	}
	return o.vm.pairs(entries)
}

// pairs returns an array of alternating keys and values, from which prelude.js builds a Map.
func (v *vm) pairs(entries []actor.Entry) (engine.Value, error) {
	items := make([]engine.Value, 0, 2*len(entries))
	for _, entry := range entries {
		value, err := v.js.Decode(entry.Value)
		if err != nil {
			free(items)
			return engine.Undefined(), err
		}
		items = append(items, v.js.String(entry.Key), value)
	}
	return v.js.Array(items...), nil
}

func storageEncoding() engine.EncodeOptions {
	return engine.EncodeOptions{Limit: actor.MaxValueBytes, Stacks: true}
}

func put(o *object, args arguments) (engine.Value, error) {
	value, err := args.at(1).Encode(storageEncoding())
	if err != nil {
		return engine.Undefined(), err
	}
	return engine.Undefined(), o.state.Storage().PutEncoded(o.vm.turn.ctx, actor.EncodingStructured, args.at(0).Text(), value)
}

// putMany stores all pairs or none.
func putMany(o *object, args arguments) (engine.Value, error) {
	pairs, err := items(args.at(0))
	defer free(pairs)
	if err != nil {
		return engine.Undefined(), err
	}
	tx, err := o.state.Storage().Begin(o.vm.turn.ctx)
	if err != nil {
		return engine.Undefined(), err
	}
	defer tx.Rollback()
	for i := 0; i < len(pairs); i += 2 {
		value, err := pairs[i+1].Encode(storageEncoding())
		if err != nil {
			return engine.Undefined(), err
		}
		if err := tx.PutEncoded(o.vm.turn.ctx, actor.EncodingStructured, pairs[i].Text(), value); err != nil {
			return engine.Undefined(), err
		}
	}
	return engine.Undefined(), tx.Commit()
}

func deleteMany(o *object, args arguments) (engine.Value, error) {
	keys, err := texts(args.at(0))
	if err != nil {
		return engine.Undefined(), err
	}
	existed := 0
	err = o.state.Storage().Transaction(o.vm.turn.ctx, func(ctx context.Context, tx actor.Transaction) error {
		for chunk := range slices.Chunk(slices.DeleteFunc(keys, isEmptyKey), actor.MaxKeysPerCall) {
			n, err := tx.DeleteMany(ctx, chunk)
			if existed += n; err != nil {
				return err
			}
		}
		return nil
	})
	return engine.Number(float64(existed)), err
}

// writeFailed records that a storage write's promise was rejected; see turn.checkWrites.
func (v *vm) writeFailed(args arguments) (engine.Value, error) {
	t := v.turn
	t.failedWrites = append(t.failedWrites, failedWrite{reason: args.at(0).Dup(), scope: t.scope})
	return engine.Undefined(), nil
}

// handlesAlarms reports whether the instance has an alarm handler. It returns true during
// construction, because the handler may be a class field that is not yet set.
func (o *object) handlesAlarms() bool {
	if o.this.IsUndefined() {
		return true
	}
	handler, _ := o.this.Get("alarm") // undefined if a getter throws
	defer handler.Free()
	return handler.Type() == engine.TypeFunction
}

// listOptionsOf converts the result of listArguments in prelude.js. It reports whether the range is empty.
func listOptionsOf(args arguments) (options actor.ListOptions, empty bool) {
	text := func(i int) string {
		if args.at(i).IsUndefined() {
			return ""
		}
		return args.at(i).Text()
	}
	return actor.ListOptions{
		Start: text(0), StartAfter: text(1), End: text(2), Prefix: text(3), Reverse: args.at(4).Truthy(), Limit: int(args.at(5).Int()),
	}, !args.at(2).IsUndefined() && text(2) == "" // no key sorts before the empty string
}

func list(o *object, args arguments) (engine.Value, error) {
	options, empty := listOptionsOf(args)
	if empty {
		return o.vm.js.Array(), nil
	}
	entries, err := o.state.Storage().ListEncoded(o.vm.turn.ctx, actor.EncodingStructured, options)
	if err != nil {
		return engine.Undefined(), err
	}
	return o.vm.pairs(entries)
}

// deleteAll keeps the alarm unless the compatibility flag delete_all_deletes_alarm is set.
func deleteAll(o *object, _ arguments) (engine.Value, error) {
	storage, ctx := o.state.Storage(), o.vm.turn.ctx
	at, set, err := storage.Alarm(ctx)
	if err != nil {
		return engine.Undefined(), err
	}
	if err := storage.DeleteAll(ctx); err != nil {
		if errors.Is(err, actor.ErrInTransaction) {
			err = &engine.Error{Name: "Error", Message: "Cannot call deleteAll() within a transaction"}
		}
		return engine.Undefined(), err
	}
	if set && !o.class.script.bundle.HasFlag("delete_all_deletes_alarm") {
		err = storage.SetAlarm(ctx, at)
	}
	return engine.Undefined(), err
}

func getAlarm(o *object, _ arguments) (engine.Value, error) {
	at, ok, err := o.state.Storage().Alarm(o.vm.turn.ctx)
	if err != nil || !ok {
		return engine.Null(), err
	}
	return milliseconds(at), nil
}

func setAlarm(o *object, args arguments) (engine.Value, error) {
	if !o.handlesAlarms() {
		return engine.Undefined(), &engine.Error{
			Name:    "Error",
			Message: "Your Durable Object class must have an alarm() handler in order to call setAlarm()",
		}
	}
	at := time.UnixMilli(args.at(0).Int())
	return engine.Undefined(), o.state.Storage().SetAlarm(o.vm.turn.ctx, at)
}

func deleteAlarm(o *object, _ arguments) (engine.Value, error) {
	return engine.Undefined(), o.state.Storage().DeleteAlarm(o.vm.turn.ctx)
}

// texts converts a JavaScript array of keys or tags to Go strings. It limits their total size,
// because an array can refer to one large string many times, and each reference becomes a copy.
func texts(array engine.Value) ([]string, error) {
	length, err := array.Get("length")
	if err != nil {
		return nil, err
	}
	const stringOverhead = 16
	var items []string
	size := 0
	for i := range int(length.Int()) {
		item, err := array.Index(i)
		if err != nil {
			return nil, err
		}
		items = append(items, item.Text())
		item.Free()
		if size += stringOverhead + len(items[i]); size > actor.MaxBatchBytes {
			return nil, engine.RangeError("The keys of one call cannot be larger than %d bytes in total.", actor.MaxBatchBytes)
		}
	}
	return items, nil
}
