package sqlite

import (
	"context"
	"database/sql"
	"fmt"
	"iter"
	"reflect"
	"strconv"
	"strings"
	"time"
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

// fieldIndexes returns the field index path in t for each column. A nil path means t itself.
func fieldIndexes(t reflect.Type, columns []string) ([][]int, error) {
	if !isRowStruct(t) {
		if len(columns) != 1 {
			return nil, fmt.Errorf("sqlite: the query returns %d columns, but %v takes one", len(columns), t)
		}
		return [][]int{nil}, nil
	}
	named := make(map[string][]int)
	for _, field := range reflect.VisibleFields(t) {
		if !field.IsExported() || field.Anonymous && isRowStruct(field.Type) {
			continue
		}
		name := field.Tag.Get("sql")
		if name == "" {
			name = normalizeName(field.Name)
		}
		named[name] = field.Index
	}
	into := make([][]int, len(columns))
	for i, column := range columns {
		index, ok := named[column]
		if !ok {
			index, ok = named[normalizeName(column)]
		}
		if !ok {
			return nil, fmt.Errorf("sqlite: %v has no field for column %q; rename the column or tag a field with `sql:%q`", t, column, column)
		}
		into[i] = index
	}
	return into, nil
}

// isRowStruct reports whether t is scanned field by field.
func isRowStruct(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t != reflect.TypeFor[time.Time]() && !reflect.PointerTo(t).Implements(reflect.TypeFor[sql.Scanner]())
}

func normalizeName(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

// assign converts an SQLite value and stores it. Integer overflow and truncation are errors.
func assign(to reflect.Value, value any) error {
	if scanner, ok := reflect.TypeAssert[sql.Scanner](to.Addr()); ok {
		return scanner.Scan(value)
	}
	if value == nil {
		to.SetZero()
		return nil
	}
	if to.Kind() == reflect.Pointer {
		to.Set(reflect.New(to.Type().Elem()))
		return assign(to.Elem(), value)
	}
	if at, ok := reflect.TypeAssert[*time.Time](to.Addr()); ok {
		return assignTime(at, value)
	}
	stored := false
	switch from := value.(type) {
	case int64:
		stored = assignInteger(to, from)
	case float64:
		stored = assignFloat(to, from)
	case string:
		stored = assignText(to, from)
	case []byte:
		if to.Kind() == reflect.String {
			to.SetString(string(from))
			return nil
		}
		if stored = to.Kind() == reflect.Slice && to.Type().Elem().Kind() == reflect.Uint8; stored {
			to.SetBytes(from)
		}
	}
	if !stored && to.Kind() == reflect.Interface && reflect.TypeOf(value).AssignableTo(to.Type()) {
		to.Set(reflect.ValueOf(value))
		return nil
	}
	if !stored {
		return fmt.Errorf("a %T does not fit into %v", value, to.Type())
	}
	return nil
}

func assignInteger(to reflect.Value, from int64) bool {
	switch {
	case to.CanInt() && !to.OverflowInt(from):
		to.SetInt(from)
	case to.CanUint() && from >= 0 && !to.OverflowUint(uint64(from)):
		to.SetUint(uint64(from))
	case to.CanFloat():
		to.SetFloat(float64(from))
	case to.Kind() == reflect.Bool && (from == 0 || from == 1):
		to.SetBool(from == 1)
	case to.Kind() == reflect.String:
		to.SetString(strconv.FormatInt(from, 10))
	default:
		return false
	}
	return true
}

func assignFloat(to reflect.Value, from float64) bool {
	if whole := int64(from); !to.CanFloat() {
		return float64(whole) == from && assignInteger(to, whole)
	}
	to.SetFloat(from)
	return true
}

func assignText(to reflect.Value, from string) bool {
	switch {
	case to.Kind() == reflect.String:
		to.SetString(from)
	case to.Kind() == reflect.Slice && to.Type().Elem().Kind() == reflect.Uint8:
		to.SetBytes([]byte(from))
	default:
		return false
	}
	return true
}

// assignTime accepts RFC 3339, SQLite's date and datetime formats, and Unix seconds.
func assignTime(to *time.Time, value any) error {
	switch from := value.(type) {
	case int64:
		*to = time.Unix(from, 0).UTC()
		return nil
	case string:
		for _, layout := range []string{time.RFC3339Nano, time.DateTime, time.DateOnly} {
			if at, err := time.Parse(layout, from); err == nil {
				*to = at
				return nil
			}
		}
	}
	return fmt.Errorf("%v is not a valid time", value)
}
