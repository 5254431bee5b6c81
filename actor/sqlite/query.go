package sqlite

import (
	"context"
	"fmt"
	"iter"
	"reflect"
)

// Query runs one or more statements and iterates over the rows of the last.
//
// If T is a struct, columns are matched to exported fields by an `sql:"name"` tag or by name,
// ignoring case and underscores. Otherwise the result must have one column. NULL becomes the zero
// value; use a pointer or [sql.Null] to detect it.
//
// The whole result, up to [MaxResultBytes], is read before iteration starts, so the loop body may
// write, yield or break. An error is yielded once, with the zero T.
func Query[T any](ctx context.Context, db *DB, query string, args ...any) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		values, err := scanAll[T](ctx, db, query, args)
		for _, value := range values {
			if !yield(value, nil) {
				return
			}
		}
		if err != nil {
			yield(*new(T), err)
		}
	}
}

// First is like [Query] but returns only the first row. ok is false if there are no rows.
func First[T any](ctx context.Context, db *DB, query string, args ...any) (value T, ok bool, err error) {
	values, err := scanAll[T](ctx, db, query, args)
	if err != nil || len(values) == 0 {
		return value, false, err
	}
	return values[0], true, nil
}

func scanAll[T any](ctx context.Context, db *DB, query string, args []any) ([]T, error) {
	rows, result, err := db.Rows(ctx, query, args...)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	into, err := fieldIndexes(reflect.TypeFor[T](), result.Columns)
	if err != nil {
		return nil, err
	}
	values := make([]T, len(rows))
	for i, row := range rows {
		for column, index := range into {
			target := reflect.ValueOf(&values[i]).Elem()
			if index != nil {
				target = target.FieldByIndex(index)
			}
			if err := assign(target, row[column]); err != nil {
				return nil, fmt.Errorf("sqlite: column %q of row %d: %w", result.Columns[column], i+1, err)
			}
		}
	}
	return values, nil
}
