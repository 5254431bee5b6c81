package builtin

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

type migrateRequest struct {
	bundle.SQLMigration

	Table   string `json:"table"`
	Project string `json:"project"`
}

// migrationHead is the latest migration in a table, and the projects that have that file. Only they
// may continue the history. It is zero if Holdfast has not applied a migration to the table.
type migrationHead struct {
	Name     string   `json:"name"`
	Projects []string `json:"projects"`
}

// MigrationResult says what [Migrate] has done. It is zero if there was nothing to do.
type MigrationResult struct {
	Applied bool `json:"applied,omitempty"`
	// Edited reports that a different text was applied under the migration's name.
	Edited bool `json:"edited,omitempty"`
}

// Migrate applies a migration to a D1 database, unless the named table already lists it. It is
// safe to call again or concurrently. An [*OperationError] means that the migration has failed and
// changed nothing. That includes a new or different file in a history that another project owns.
func Migrate(ctx context.Context, database actor.Caller, project, table string, m bundle.SQLMigration) (MigrationResult, error) {
	text, _ := json.Marshal(migrateRequest{m, table, project}) // cannot fail
	r, err := NewRequest(ctx, "object", "migrate", Message{JSON: text})
	if err != nil {
		return MigrationResult{}, &OperationError{Status: http.StatusRequestEntityTooLarge, Message: err.Error()}
	}
	response, err := database.Do(ctx, r)
	if err != nil {
		return MigrationResult{}, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, MaxMessageBytes))
	if err != nil {
		return MigrationResult{}, err
	}
	var result struct {
		MigrationResult
		OperationError
	}
	switch err := json.Unmarshal(ParseMessage(body).JSON, &result); {
	case err != nil:
		return MigrationResult{}, fmt.Errorf("builtin: decode the result of a migration: %w", err)
	case response.StatusCode == http.StatusServiceUnavailable:
		return MigrationResult{}, fmt.Errorf("%w: %s", actor.ErrRejected, result.Message)
	case response.StatusCode != http.StatusOK:
		return MigrationResult{}, &result.OperationError
	}
	return result.MigrationResult, nil
}

// migrate records a migration in the transaction that applies it. The table has Wrangler's schema,
// so that a database that was imported from Cloudflare keeps its history.
func (d *d1Database) migrate(ctx context.Context, x *exchange) error {
	var request migrateRequest
	if err := x.decode(&request); err != nil {
		return err
	}
	statements := splitStatements(request.SQL)
	if len(statements) == 0 { // not recorded, because `holdfast dev` sees a new file before it is written
		return x.respond(MigrationResult{}, nil)
	}
	hashKey, hash := "migration/"+request.Table+"/"+request.Name, fmt.Sprintf("%x", sha256.Sum256([]byte(request.SQL)))
	table := `"` + strings.ReplaceAll(request.Table, `"`, `""`) + `"`
	_, err := d.db.Exec(ctx, `CREATE TABLE IF NOT EXISTS `+table+
		` (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE, applied_at TIMESTAMP DEFAULT CURRENT_TIMESTAMP NOT NULL)`)
	if err != nil {
		return err
	}
	_, done, err := sqlite.First[int](ctx, d.db, `SELECT 1 FROM `+table+` WHERE name = ?`, request.Name)
	if err != nil {
		return err
	}
	applied, known, err := actor.Get[string](ctx, d.storage, hashKey)
	if err != nil {
		return err
	}
	headKey := "migration-head/" + request.Table
	head, owned, err := actor.Get[migrationHead](ctx, d.storage, headKey)
	if err != nil {
		return err
	}
	edited, foreign := known && applied != hash, owned && !slices.Contains(head.Projects, request.Project)
	if foreign && (!done || edited) {
		return failure(http.StatusConflict, "the database's migrations in %s belong to the project %q, whose latest is %s. "+
			"If this is the wrong database, change its ID. To share it, use the same migration files, or set another migrations_table",
			request.Table, head.Projects[0], head.Name)
	}
	if foreign && head.Name == request.Name { // the project was renamed, or shares the files
		head.Projects = append(head.Projects, request.Project)
		if err := actor.Put(ctx, d.storage, headKey, head); err != nil {
			return err
		}
	}
	if done {
		return x.respond(MigrationResult{Edited: edited}, nil)
	}
	err = d.runAll(ctx, statements, func([][]any, []string, d1Meta) error { return nil })
	if failed, ok := errors.AsType[*OperationError](err); ok && failed.Statement > 0 {
		failed.Message = fmt.Sprintf("%s, in the statement %.80q", failed.Message, statements[failed.Statement-1].SQL)
	}
	if err != nil {
		return err
	}
	if _, err := d.db.Exec(ctx, `INSERT INTO `+table+` (name) VALUES (?)`, request.Name); err != nil {
		return err
	}
	if err := actor.Put(ctx, d.storage, hashKey, hash); err != nil {
		return err
	}
	if err := actor.Put(ctx, d.storage, headKey, migrationHead{request.Name, []string{request.Project}}); err != nil {
		return err
	}
	return x.respond(MigrationResult{Applied: true}, nil)
}

// sqlToken matches a comment, a quoted string or name, a word, or any other visible character.
var sqlToken = regexp.MustCompile(`--[^\n]*|/\*(?s:.*?)(?:\*/|$)|'[^']*'|"[^"]*"|` + "`[^`]*`" + `|\[[^\]]*\]|[\w$]+|\S`)

// splitStatements splits a script, which as a whole may exceed sqlite.MaxStatementBytes. It drops
// BEGIN and COMMIT, because the script runs in one transaction anyway.
func splitStatements(script string) (statements []d1Statement) {
	var (
		start    int
		first    []string  // the statement's first two tokens
		previous [2]string // the two tokens before the current one
	)
	end := func(at int) {
		if len(first) > 0 && first[0] != "BEGIN" && first[0] != "COMMIT" && first[0] != "END" {
			statements = append(statements, d1Statement{SQL: script[start:at]})
		}
		first = first[:0]
	}
	for at := 0; ; {
		match := sqlToken.FindStringIndex(script[at:])
		if match == nil {
			end(len(script))
			return statements
		}
		from := at + match[0]
		at += match[1]
		token := strings.ToUpper(script[from:at])
		// The body of a trigger has semicolons, and ends with "; END".
		inTrigger := len(first) > 1 && first[0] == "CREATE" && first[1] == "TRIGGER" && previous != [2]string{";", "END"}
		switch {
		case strings.HasPrefix(token, "--"), strings.HasPrefix(token, "/*"):
			continue
		case token == ";" && !inTrigger:
			end(from)
		case len(first) == 0:
			start, first = from, append(first, token)
		case len(first) == 1:
			first = append(first, token)
		}
		previous = [2]string{previous[1], token}
	}
}
