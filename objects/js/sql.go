package js

import (
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/actor/sqlite"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// sqlFunctions run SQL within the host call. What they write is in the batch of the turn, with its keys.
func sqlFunctions() map[string]objectFunction {
	return map[string]objectFunction{"execute": execute, "databaseSize": databaseSize}
}

// db returns the object's database, which costs something only once it is used.
func (o *object) db() *sqlite.DB {
	if o.database == nil {
		o.database = sqlite.Open(o.state)
	}
	return o.database
}

// execute runs a query with its arguments, and returns what a cursor of prelude.js begins with: the names of the
// columns, the rows, and how many rows were read and written.
func execute(o *object, args arguments) (engine.Value, error) {
	bindings := make([]any, len(args)-1)
	for i, arg := range args[1:] {
		bindings[i] = binding(arg)
	}
	rows, result, err := o.db().Rows(sqlite.WithYield(o.vm.turn.ctx, o.vm.js.Yield), args[0].Text(), bindings...)
	if errors.Is(err, sqlite.ErrTransaction) {
		return engine.Undefined(), &engine.Error{
			Name: "Error",
			Message: "Transactions are begun by state.storage.transaction() or state.storage.transactionSync(), and not by BEGIN TRANSACTION " +
				"or SAVEPOINT in SQL: so they cover keys, too, and are rolled back when their function throws.",
		}
	}
	if err != nil {
		return engine.Undefined(), err
	}
	js := o.vm.js
	names := make([]engine.Value, len(result.Columns))
	for i, name := range result.Columns {
		names[i] = js.String(name)
	}
	given := make([]engine.Value, len(rows))
	for i, row := range rows {
		values := make([]engine.Value, len(row))
		for column, value := range row {
			values[column] = o.vm.cell(value)
		}
		given[i] = js.Array(values...)
		rows[i] = nil // large results are not twice in memory
	}
	return js.Array(js.Array(names...), js.Array(given...),
		engine.Number(float64(result.Read)), engine.Number(float64(result.Written))), nil
}

// binding returns an argument as SQLite gets it. A number is a REAL, also if it is an integer; a column of
// integers stores that as one.
func binding(value engine.Value) any {
	if value.IsNullish() {
		return nil
	}
	if data, ok := value.Data(); ok {
		return append([]byte{}, data...) // nil would be NULL
	}
	if value.Type() == engine.TypeNumber {
		return value.Float()
	}
	return value.Text()
}

// cell returns a value of a row. An integer beyond 2^53 is rounded, as JavaScript has no other number.
func (v *vm) cell(value any) engine.Value {
	switch value := value.(type) {
	case int64:
		return engine.Number(float64(value))
	case float64:
		return engine.Number(value)
	case string:
		return v.js.String(value)
	case []byte:
		return v.js.Bytes(value)
	default:
		return engine.Null()
	}
}

func databaseSize(o *object, _ arguments) (engine.Value, error) {
	size, err := o.db().Size(o.vm.turn.ctx)
	return engine.Number(float64(size)), err
}

// maxPrivateTables bounds the list of a class.
const maxPrivateTables = 1000

// privateTables returns what a class says by `static privateTables = ["secrets"]`.
func privateTables(constructor engine.Value) (names []string, err error) {
	list, err := constructor.Get("privateTables")
	if err != nil || list.IsUndefined() {
		return nil, err
	}
	defer list.Free()
	for list.IsObject() && len(names) <= maxPrivateTables {
		name, err := list.Index(len(names))
		if err != nil {
			return nil, err
		}
		if name.Type() != engine.TypeString {
			name.Free()
			break
		}
		names = append(names, name.Text())
		name.Free()
	}
	length, err := list.Get("length")
	defer length.Free()
	if err != nil || length.Type() != engine.TypeNumber || length.Int() != int64(len(names)) || len(names) > maxPrivateTables {
		return nil, fmt.Errorf("privateTables must be an array of at most %d strings", maxPrivateTables)
	}
	return names, nil
}
