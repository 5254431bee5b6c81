package js

import (
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/actor/sqlite"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// sqlFunctions returns the synchronous SQL API. Rows and keys written in a turn form one batch.
func sqlFunctions() map[string]objectHostFunction {
	return map[string]objectHostFunction{"execute": execute, "databaseSize": databaseSize}
}

func (o *object) db() *sqlite.DB {
	if o.database == nil {
		o.database = sqlite.Open(o.state)
	}
	return o.database
}

// execute runs a query and returns the arguments of SqlStorageCursor: column names, rows, rows read
// and rows written.
func execute(o *object, args arguments) (engine.Value, error) {
	bindings := make([]any, len(args)-1)
	for i, arg := range args[1:] {
		bindings[i] = binding(arg)
	}
	rows, result, err := o.db().Rows(sqlite.WithYield(o.vm.turn.ctx, o.vm.js.Yield), args[0].Text(), bindings...)
	if errors.Is(err, sqlite.ErrTransaction) {
		return engine.Undefined(), &engine.Error{
			Name: "Error",
			Message: "Use state.storage.transaction() or state.storage.transactionSync() instead of BEGIN TRANSACTION " +
				"or SAVEPOINT in SQL. They also cover keys, and roll back when the callback throws.",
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
		rows[i] = nil // avoid holding a large result twice
	}
	return js.Array(js.Array(names...), js.Array(given...),
		engine.Number(float64(result.Read)), engine.Number(float64(result.Written))), nil
}

// binding converts a query parameter to Go. Every number is bound as REAL. SQLite converts a whole
// number to an integer when it is stored in an INTEGER column.
func binding(value engine.Value) any {
	if value.IsNullish() {
		return nil
	}
	if data, ok := value.Data(); ok {
		return append([]byte{}, data...) // a nil slice would be bound as NULL, not as an empty blob
	}
	if value.Type() == engine.TypeNumber {
		return value.Float()
	}
	return value.Text()
}

// cell converts a column value. Integers beyond 2^53 are rounded.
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

// maxPrivateTables limits the privateTables of a class.
const maxPrivateTables = 1000

// privateTables reads a declaration such as `static privateTables = ["secrets"]`.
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
