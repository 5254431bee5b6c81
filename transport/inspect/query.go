package inspect

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"io"
	"math"
	"net/http"
	"strconv"

	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

// Default and maximum row limits of a query.
const (
	DefaultRows = 100
	MaxRows     = 10_000
)

// Rows is the response to the query operation. Its JSON encoding is stable.
type Rows struct {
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
	response := Rows{Columns: columns, Rows: make([][]json.RawMessage, min(len(rows), limit)), Truncated: len(rows) > limit}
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
