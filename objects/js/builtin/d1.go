package builtin

import (
	"context"
	"encoding/json"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

// D1ClassName is the class of D1 databases. An object's name is the database's ID.
const D1ClassName = "js/d1-database"

// maxQueryTime limits a batch or migration. No statement starts after it, so that the last one ends
// before the handler timeout, which would fail the other requests of the database too.
const maxQueryTime = 30 * time.Second

// D1Class returns the class of D1 databases.
func D1Class() actor.Class {
	return actor.Class{
		HandlerTimeout: maxQueryTime + 2*sqlite.MaxStatementTime,
		New: func(_ context.Context, state actor.State) (http.Handler, error) {
			d := &d1Database{storage: state.Storage(), db: sqlite.Open(state)}
			d.operations = map[string]operation{"/query": d.query, "/migrate": d.migrate}
			return d, nil
		},
	}
}

type d1Database struct {
	storage    actor.Storage
	db         *sqlite.DB
	operations map[string]operation
}

// ServeHTTP implements http.Handler.
func (d *d1Database) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	serve(w, r, d.storage, d.operations)
}

type d1Statement struct {
	SQL    string
	Params []d1Value
}

// d1Value is a parameter. In JSON, a blob is an array of numbers.
type d1Value struct{ value any }

// UnmarshalJSON implements json.Unmarshaler.
func (v *d1Value) UnmarshalJSON(data []byte) error {
	if data[0] != '[' {
		return json.Unmarshal(data, &v.value)
	}
	blob := []byte{} // a nil slice would be bound as NULL
	err := json.Unmarshal(data, &blob)
	v.value = blob
	return err
}

type d1Result struct {
	Columns []string        `json:"columns"`
	Rows    json.RawMessage `json:"rows"`
	Meta    d1Meta          `json:"meta"`
}

// d1Meta has the fields of Cloudflare's D1Meta.
type d1Meta struct {
	Duration    float64 `json:"duration"` // milliseconds
	Changes     int64   `json:"changes"`
	LastRowID   int64   `json:"last_row_id"`
	ChangedDB   bool    `json:"changed_db"`
	SizeAfter   int64   `json:"size_after"`
	RowsRead    int64   `json:"rows_read"`
	RowsWritten int64   `json:"rows_written"`
}

// query runs a batch of statements, and responds with the result of each.
func (d *d1Database) query(ctx context.Context, x *exchange) error {
	var request struct {
		Statements []d1Statement
		Discard    bool // the caller needs no results
	}
	if err := x.decode(&request); err != nil {
		return err
	}
	results, size := []d1Result{}, 0
	err := d.runAll(ctx, request.Statements, func(rows [][]any, columns []string, meta d1Meta) error {
		if request.Discard {
			return nil
		}
		text, err := encodeRows(rows)
		if size += len(text); size > MaxMessageBytes {
			return errResultTooLarge()
		}
		results = append(results, d1Result{append([]string{}, columns...), text, meta})
		return err
	})
	if err != nil {
		return err
	}
	return x.respond(map[string]any{"results": results}, nil)
}

// defaultPragmas returns the initial values of the settings that package sqlite lets a statement change.
func defaultPragmas() map[string]string {
	return map[string]string{
		"foreign_keys": "ON", "case_sensitive_like": "OFF", "ignore_check_constraints": "OFF", "legacy_alter_table": "OFF",
		"recursive_triggers": "OFF", "reverse_unordered_selects": "OFF",
	}
}

// runAll runs statements in order, and passes the result of each to consume.
func (d *d1Database) runAll(ctx context.Context, statements []d1Statement, consume func([][]any, []string, d1Meta) error) error {
	deadline, mentioned := time.Now().Add(maxQueryTime), make(map[string]string)
	size, err := d.db.Size(ctx)
	if err != nil {
		return err
	}
	for i, s := range statements {
		began := time.Now()
		if began.After(deadline) {
			return failure(http.StatusRequestTimeout, "The statements took longer than %v. Run fewer at a time.", maxQueryTime)
		}
		args := make([]any, len(s.Params))
		for j, p := range s.Params {
			args[j] = p.value
		}
		rows, result, err := d.db.Rows(ctx, s.SQL, args...)
		if err != nil {
			return &OperationError{Status: http.StatusBadRequest, Message: err.Error(), Statement: i + 1}
		}
		before := size
		if size, err = d.db.Size(ctx); err != nil {
			return err
		}
		err = consume(rows, result.Columns, d1Meta{
			Duration: time.Since(began).Seconds() * 1000, Changes: result.Written, LastRowID: result.LastInsertID,
			ChangedDB: result.Written > 0 || size != before, SizeAfter: size, RowsRead: result.Read, RowsWritten: result.Written,
		})
		if err != nil {
			return err
		}
		if text := strings.ToLower(s.SQL); strings.Contains(text, "pragma") {
			for name, value := range defaultPragmas() {
				if strings.Contains(text, name) {
					mentioned[name] = value
				}
			}
		}
	}
	// One caller must not change the settings of the others. After an error, the rollback restores them.
	for name, value := range mentioned {
		if _, err := d.db.Exec(ctx, "PRAGMA "+name+" = "+value); err != nil {
			return err
		}
	}
	return nil
}

// encodeRows returns rows as JSON. As on Cloudflare, a blob is an array of numbers and an infinite
// number is null. It modifies rows.
func encodeRows(rows [][]any) (json.RawMessage, error) {
	for _, row := range rows {
		for i, value := range row {
			switch value := value.(type) {
			case []byte:
				numbers := make([]uint16, len(value)) // a []byte would be encoded as base64
				for j, b := range value {
					numbers[j] = uint16(b)
				}
				row[i] = numbers
			case float64:
				if math.IsInf(value, 0) {
					row[i] = nil
				}
			}
		}
	}
	return json.Marshal(append([][]any{}, rows...))
}
