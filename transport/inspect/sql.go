package inspect

import (
	"bufio"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"math"
	"net/http"
	"strconv"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/objectadmin"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

// Schema is the response to the tables operation. Its JSON encoding is stable.
type Schema struct {
	Bytes  int64          `json:"bytes"`
	Tables []sqlite.Table `json:"tables"`
}

// ImportResult is the response to the import operation. Its JSON encoding is stable.
type ImportResult struct {
	Bytes int64 `json:"bytes"`
}

// sqlOperation responds to a request from a snapshot of a database that has the given size.
type sqlOperation func(w http.ResponseWriter, r *http.Request, db sqlite.Snapshot, size int64) error

func (s *Service) database(v view) sqlite.Snapshot {
	return sqlite.Snapshot{Page: v.Page, Begin: s.beginJob, Private: v.PrivateTables}
}

// onDatabase runs an operation on the object's database, which must exist.
func (s *Service) onDatabase(operation sqlOperation) readOperation {
	return func(w http.ResponseWriter, r *http.Request, v view) error {
		db := s.database(v)
		size, err := db.Size()
		if err != nil {
			return sqlError(err)
		}
		if size == 0 {
			return errorResponse(http.StatusNotFound, "no_database", "The object has no SQL database. Check its class and name.")
		}
		return operation(w, r, db, size)
	}
}

func tables(w http.ResponseWriter, r *http.Request, db sqlite.Snapshot, size int64) error {
	all, err := db.Tables(r.Context())
	if err != nil {
		return sqlError(err)
	}
	return writeJSON(w, Schema{Bytes: size, Tables: all})
}

// checkPrivate rejects an export that would contain private tables, unless the request allows them.
func checkPrivate(r *http.Request, private []string) error {
	if len(private) > 0 && r.URL.Query().Get("include-private") != "true" {
		return errorResponse(http.StatusForbidden, "private",
			"The file would contain the private tables %q. If that is intended, add --include-private, which the node logs.", private)
	}
	return nil
}

func export(w http.ResponseWriter, r *http.Request, db sqlite.Snapshot, _ int64) error {
	if err := checkPrivate(r, db.Private); err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/vnd.sqlite3")
	out := bufio.NewWriterSize(w, exportBufferBytes)
	if err := db.Export(r.Context(), out); err != nil {
		return err
	}
	return out.Flush()
}

func (s *Service) importFile(w http.ResponseWriter, r *http.Request, target record.Target) error {
	if r.ContentLength < 0 {
		return errorResponse(http.StatusLengthRequired, "bad_file", "Send the file with a Content-Length.")
	}
	if r.ContentLength > sqlite.MaxDatabaseBytes {
		return errorResponse(http.StatusBadRequest, "bad_file", "The file exceeds the limit of %d bytes.", int64(sqlite.MaxDatabaseBytes))
	}
	databases, replace := s.cfg.Admin, r.URL.Query().Get("replace") == "true"
	err := databases.CheckImportPages(target, replace)
	if err == nil {
		err = s.withUpload(r, target.ID, func(content io.Reader) error {
			return databases.ImportPages(r.Context(), target, replace, sqlite.ImportBatches(content, r.ContentLength))
		})
	}
	switch {
	case errors.Is(err, objectadmin.ErrHasPages):
		return errorResponse(http.StatusConflict, "exists", "The object has a database. To replace it, add --replace.")
	case errors.Is(err, sqlite.ErrInvalidFile):
		return errorResponse(http.StatusBadRequest, "bad_file", "%v.", err)
	case errors.Is(err, actor.ErrOutcomeUnknown):
		return errorResponse(http.StatusServiceUnavailable, "not_imported",
			"The import was interrupted: %v. The object has either its old database or all of the new one; check before you retry.", err)
	case err != nil:
		return errorResponse(http.StatusServiceUnavailable, "not_imported", "The import failed: %v. The object's database is unchanged.", err)
	}
	return writeJSON(w, ImportResult{Bytes: r.ContentLength})
}

func sqlError(err error) error {
	if errors.Is(err, sqlite.ErrPrivate) {
		return errorResponse(http.StatusForbidden, "private", "%v.", err)
	}
	return errorResponse(http.StatusUnprocessableEntity, "sql_failed", "%v", err)
}

func writeJSON(w http.ResponseWriter, response any) error {
	w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(w).Encode(response)
}

// Default and maximum row limits of a query.
const (
	DefaultRows = 100
	MaxRows     = 10_000
)

// QueryResult is the response to the query operation. Its JSON encoding is stable.
type QueryResult struct {
	Columns []string `json:"columns"`
	// A value is null, a number, a string, or {"hex": "..."} for a blob. Infinity is 9e999, as in SQLite's JSON.
	Rows      [][]json.RawMessage `json:"rows"`
	Truncated bool                `json:"truncated"` // there are more rows than the limit
}

func query(w http.ResponseWriter, r *http.Request, db sqlite.Snapshot, _ int64) error {
	limit, err := strconv.Atoi(cmp.Or(r.URL.Query().Get("limit"), strconv.Itoa(DefaultRows)))
	if err != nil || limit < 1 || limit > MaxRows {
		return errorResponse(http.StatusBadRequest, "bad_limit", "The limit must be 1 to %d rows. To read more, export the database.", MaxRows)
	}
	text, err := io.ReadAll(io.LimitReader(r.Body, sqlite.MaxStatementBytes+1)) // Query rejects a truncated statement as too long
	if err != nil {
		return errorResponse(http.StatusBadRequest, "bad_query", "Could not read the statement: %v.", err)
	}
	columns, rows, err := db.Query(r.Context(), string(text), limit+1)
	if err != nil {
		return sqlError(err)
	}
	response := QueryResult{Columns: columns, Rows: make([][]json.RawMessage, min(len(rows), limit)), Truncated: len(rows) > limit}
	bytes := 0
	for i := range response.Rows {
		for _, value := range rows[i] {
			cell := encode(value)
			if bytes += len(cell); bytes > sqlite.MaxResultBytes {
				return sqlError(sqlite.ErrResultTooLarge)
			}
			response.Rows[i] = append(response.Rows[i], cell)
		}
	}
	return writeJSON(w, response)
}

func encode(value any) json.RawMessage {
	if blob, ok := value.([]byte); ok {
		value = map[string]string{"hex": hex.EncodeToString(blob)}
	}
	switch value {
	case math.Inf(1):
		return json.RawMessage("9e999")
	case math.Inf(-1):
		return json.RawMessage("-9e999")
	}
	encoded, _ := json.Marshal(value) // only NaN would fail, which SQLite does not have
	return encoded
}
