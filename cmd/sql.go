package cmd

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/actor/sqlite"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
	"github.com/holdfast-dev/holdfast/transport/inspect"
)

func newSQLCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sql",
		Short: "Query, export, import and check the SQL databases of objects",
		Long: `Query, export, import and check the SQL databases of objects. Any node accepts commands for
any object. Reads see all acknowledged writes, and neither activate nor block the object.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return command.Usage(fmt.Errorf("unknown sql command %q", args[0]))
			}
			return cmd.Help()
		},
	}
	cmd.AddCommand(
		newSQLTablesCommand(s), newSQLQueryCommand(s), newSQLPlanCommand(s), newSQLExportCommand(s), newSQLImportCommand(s),
		newSQLCheckCommand(s),
	)
	return cmd
}

func newSQLTablesCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "tables CLASS NAME",
		Short:   "List the tables, indexes, views and triggers of an object",
		Example: `  holdfast sql tables Club chess`,
	}
	return objectCommand(s, cmd, func(ctx context.Context, node *adminClient, object objectAddress, _ []string) error {
		var schema inspect.Schema
		if err := node.Call(ctx, http.MethodPost, object.path("/sql/tables"), &schema); err != nil {
			return err
		}
		table := texttable.Table{{"NAME", "TYPE", "ROWS", "DEFINITION"}}
		for _, t := range schema.Tables {
			var rows any = ""
			if t.Private {
				rows = "private"
			} else if t.Rows != nil {
				rows = *t.Rows
			}
			table.Add(printable(t.Name), t.Type, rows, printable(strings.Join(strings.Fields(t.SQL), " ")))
		}
		table.Add(fmt.Sprintf("The database has %d bytes.", schema.Bytes))
		return node.Print(schema, table.Write)
	})
}

func newSQLQueryCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "query CLASS NAME SQL",
		Short:   "Run a read-only statement on an object's database, for at most 10 s",
		Example: `  holdfast sql query Club chess 'SELECT * FROM scores ORDER BY points DESC' --limit 10`,
	}
	limit := cmd.Flags().Int("limit", inspect.DefaultRows, fmt.Sprintf("rows to show, at most %d", inspect.MaxRows))
	return objectCommand(s, cmd, func(ctx context.Context, node *adminClient, object objectAddress, args []string) error {
		result, err := queryDatabase(ctx, node, object, args[0], *limit)
		if err != nil {
			return err
		}
		table := make(texttable.Table, 1+len(result.Rows))
		for column, name := range result.Columns {
			table[0] = append(table[0], printable(name))
			for i, row := range result.Rows {
				table[1+i] = append(table[1+i], cellText(row[column]))
			}
		}
		if result.Truncated {
			table.Add("There are more rows; see --limit.")
		}
		return node.Print(result, table.Write)
	})
}

func newSQLPlanCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "plan CLASS NAME SQL",
		Short:   "Show the query plan of a statement",
		Example: `  holdfast sql plan Club chess "SELECT * FROM games WHERE player = 'ann'"`,
	}
	return objectCommand(s, cmd, func(ctx context.Context, node *adminClient, object objectAddress, args []string) error {
		plan, err := queryDatabase(ctx, node, object, "EXPLAIN QUERY PLAN "+args[0], inspect.MaxRows)
		if err != nil {
			return err
		}
		if strings.Join(plan.Columns, " ") != "id parent notused detail" {
			return command.Usage(fmt.Errorf("sql plan requires exactly one statement, got %q", args[0]))
		}
		var text strings.Builder
		indent := make(map[string]string) // indentation of each step's children
		for _, step := range plan.Rows {
			own := indent[string(step[1])]
			indent[string(step[0])] = own + "  "
			fmt.Fprintln(&text, own+cellText(step[3]))
		}
		return node.Printf(plan, "%s", &text)
	})
}

func queryDatabase(ctx context.Context, node *adminClient, object objectAddress, query string, limit int) (inspect.QueryResult, error) {
	var rows inspect.QueryResult
	err := node.Send(ctx, http.MethodPost, object.path("/sql/query", "limit", limit), []byte(query), &rows)
	return rows, err
}

func cellText(value json.RawMessage) string {
	var text string
	var blob struct{ Hex string }
	switch {
	case string(value) == "null":
		return "NULL"
	case json.Unmarshal(value, &text) == nil:
		return printable(text)
	case json.Unmarshal(value, &blob) == nil:
		return "x'" + blob.Hex + "'"
	default:
		return string(value)
	}
}

// printable quotes text that contains control characters, to prevent terminal escape injection.
func printable(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsGraphic(r) }) {
		return strconv.QuoteToGraphic(text)
	}
	return text
}

// maxProblemsShown limits how many failed databases are listed. The totals still include all of them.
const maxProblemsShown = 1000

// sqlCheckResult is the JSON output of the sql check command.
type sqlCheckResult struct {
	Databases int                            `json:"databases"`
	Bytes     int64                          `json:"bytes"`
	SHA256    string                         `json:"sha256"` // of all databases together
	Failed    int                            `json:"failed"`
	Problems  []inspect.IntegrityCheckResult `json:"problems"`
}

func newSQLCheckCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Run PRAGMA integrity_check on every database of a node",
		Long: `Run PRAGMA integrity_check on this node's replica of every database, one at a time, while the
node keeps serving. The exit code is 1 if any check fails.

In the absence of writes, nodes that hold the same shards print the same checksum.`,
		Example: `  holdfast sql check --admin 127.0.0.1:8181`,
		Args:    command.NoArgs,
	}
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, _ []string) error {
		found, all := sqlCheckResult{Problems: []inspect.IntegrityCheckResult{}}, sha256.New()
		err := node.CheckDatabases(ctx, func(c inspect.IntegrityCheckResult) {
			found.Databases++
			found.Bytes += c.Bytes
			all.Write([]byte(c.ID + c.SHA256))
			if c.Problem == "" {
				return
			}
			if found.Failed++; found.Failed <= maxProblemsShown {
				found.Problems = append(found.Problems, c)
			}
		})
		if err != nil {
			return err
		}
		found.SHA256 = hex.EncodeToString(all.Sum(nil))
		if err := node.Print(found, found.table().Write); err != nil || found.Failed == 0 {
			return err
		}
		return fmt.Errorf("%d of %d databases failed the check; see 'Damage' in docs/guides/sql.md", found.Failed, found.Databases)
	})
}

func (c sqlCheckResult) table() (t texttable.Table) {
	if c.Failed > 0 {
		t.Add("CLASS", "NAME", "ID", "SHARD", "PROBLEM")
	}
	for _, p := range c.Problems {
		t.Add(p.Class, printable(p.Name), p.ID, p.Shard, printable(p.Problem))
	}
	t.Add(fmt.Sprintf("Databases: %d, bytes: %d, failed: %d, checksum: %s", c.Databases, c.Bytes, c.Failed, c.SHA256))
	return t
}

func newSQLExportCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export CLASS NAME FILE",
		Short: "Export an object's database to a SQLite file",
		Long: `Write a consistent snapshot of an object's database to a new SQLite file. The object keeps
running. Its key-value data and alarm are not exported.`,
		Example: `  holdfast sql export Club chess chess.sqlite`,
	}
	private := cmd.Flags().Bool("include-private", false, "allow exporting private tables; the node logs this")
	return objectCommand(s, cmd, func(ctx context.Context, node *adminClient, object objectAddress, args []string) error {
		size, err := download(ctx, node, object.path("/sql/export", "include-private", *private), args[0])
		if err != nil {
			return err
		}
		return node.Printf(inspect.ImportResult{Bytes: size}, "Exported %d bytes to %s.\n", size, args[0])
	})
}

func newSQLImportCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import CLASS NAME FILE",
		Short: "Import a SQLite file as an object's database",
		Long: `Make a SQLite file the database of an object. The file is checked and converted here
first, which needs room for a copy in the temporary directory. Its tables must be those
of the class's current version.

The object waits during the import and starts again after it; its keys and its alarm
stay. The import is atomic: if it is interrupted, the old database is unchanged.`,
		Example: `  holdfast sql import Club chess chess.sqlite --replace`,
	}
	replace := cmd.Flags().Bool("replace", false, "overwrite the object's existing database")
	return objectCommand(s, cmd, func(ctx context.Context, node *adminClient, object objectAddress, args []string) (err error) {
		dir, err := os.MkdirTemp("", "holdfast-import-")
		if err != nil {
			return fmt.Errorf("create a temporary copy of %s: %w; set TMPDIR", args[0], err)
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
		converted := filepath.Join(dir, "converted.sqlite")
		if err := sqlite.Convert(ctx, args[0], converted); err != nil {
			return err
		}
		size, err := upload(ctx, node, object.path("/sql/import", "replace", *replace), converted)
		if err != nil {
			return err
		}
		return node.Printf(inspect.ImportResult{Bytes: size}, "Imported %d bytes from %s.\n", size, args[0])
	})
}

// download writes the response of an endpoint to a new file.
func download(ctx context.Context, node *adminClient, path, name string) (size int64, err error) {
	content, err := node.Stream(ctx, path, nil, 0)
	if err != nil {
		return 0, err
	}
	defer content.Close()
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return 0, fmt.Errorf("create export file: %w", err)
	}
	size, err = io.Copy(file, content)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return 0, errors.Join(fmt.Errorf("the export was interrupted after %d bytes: %w; try again", size, err), os.Remove(name))
	}
	return size, nil
}

func upload(ctx context.Context, node *adminClient, path, name string) (size int64, err error) {
	info, err := os.Stat(name)
	if err != nil {
		return 0, err
	}
	file, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer file.Close() //nolint:errcheck // it was only read
	response, err := node.Stream(ctx, path, file, info.Size())
	if err != nil {
		return 0, err
	}
	return info.Size(), response.Close()
}
