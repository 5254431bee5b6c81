package sqlite

import (
	"database/sql"
	"database/sql/driver"
	"fmt"
	"time"

	"github.com/ncruces/go-sqlite3"
)

// bind binds args by position or, for [sql.Named], by name. See [DB] for the supported types.
func bind(s *sqlite3.Stmt, args []any) error {
	if s.BindCount() != len(args) {
		return ErrParameters
	}
	for i, arg := range args {
		at := i + 1
		if named, ok := arg.(sql.NamedArg); ok {
			if at = parameterIndex(s, named.Name); at == 0 {
				return fmt.Errorf("%w No parameter is named %q.", ErrParameters, named.Name) //nolint:revive,staticcheck // matches ErrParameters
			}
			arg = named.Value
		}
		value, err := driver.DefaultParameterConverter.ConvertValue(arg)
		if err != nil {
			return fmt.Errorf("sqlite: argument %d: %w", i+1, err)
		}
		if err := bindValue(s, at, value); err != nil {
			return err
		}
	}
	return nil
}

func parameterIndex(s *sqlite3.Stmt, name string) int {
	for _, mark := range []string{":", "@", "$"} {
		if at := s.BindIndex(mark + name); at != 0 {
			return at
		}
	}
	return 0
}

func bindValue(s *sqlite3.Stmt, at int, value driver.Value) error {
	switch value := value.(type) {
	case int64:
		return s.BindInt64(at, value)
	case float64:
		return s.BindFloat(at, value)
	case bool:
		return s.BindBool(at, value)
	case string:
		return s.BindText(at, value)
	case []byte:
		return s.BindBlob(at, value)
	case time.Time:
		return s.BindText(at, value.UTC().Format(time.RFC3339Nano))
	default:
		return s.BindNull(at)
	}
}
