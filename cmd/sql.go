package cmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
	"github.com/holdfast-dev/holdfast/transport/inspect"
)

func newSQLCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sql",
		Short: "Read, export, import and check the SQL databases of objects",
		Long: `Read, export, import and check the SQL databases of objects. Any node may be asked
about any object. Reading sees all that was acknowledged, and neither starts the object
nor makes it wait.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return command.Usage(fmt.Errorf("sql has no command %q", args[0]))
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

// databaseCommand completes a command whose Use is its name, CLASS, NAME and further arguments. run gets
// the path of the object's database, and those arguments.
func databaseCommand(s IOStreams, cmd *cobra.Command,
	run func(ctx context.Context, node *adminClient, database string, args []string) error,
) *cobra.Command {
	id := cmd.Flags().String("id", "", "the object's ID, instead of its name")
	wanted := strings.Fields(cmd.Use)[1:]
	cmd.Args = func(_ *cobra.Command, args []string) error {
		if len(args) == len(wanted) && *id == "" || len(args) == len(wanted)-1 && *id != "" {
			return nil
		}
		return command.Usage(fmt.Errorf("sql %s wants %s, or --id in place of NAME", cmd.Name(), strings.Join(wanted, " ")))
	}
	return operatorCommand(s, cmd, func(ctx context.Context, node *adminClient, args []string) error {
		return run(ctx, node, objectPath(args, *id, "sql"), args[len(args)-len(wanted[2:]):])
	})
}

func newSQLTablesCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "tables CLASS NAME",
		Short:   "List the tables, indexes, views and triggers of an object",
		Example: `  holdfast sql tables Club chess`,
	}
	return databaseCommand(s, cmd, func(ctx context.Context, node *adminClient, database string, _ []string) error {
		var schema inspect.Schema
		if err := node.Call(ctx, http.MethodPost, database+"/tables", &schema); err != nil {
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
	return databaseCommand(s, cmd, func(ctx context.Context, node *adminClient, database string, args []string) error {
		result, err := queryDatabase(ctx, node, database, args[0], *limit)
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
		Short:   "Show how SQLite would run a statement, and by which indexes",
		Example: `  holdfast sql plan Club chess "SELECT * FROM games WHERE player = 'ann'"`,
	}
	return databaseCommand(s, cmd, func(ctx context.Context, node *adminClient, database string, args []string) error {
		plan, err := queryDatabase(ctx, node, database, "EXPLAIN QUERY PLAN "+args[0], inspect.MaxRows)
		if err != nil {
			return err
		}
		if strings.Join(plan.Columns, " ") != "id parent notused detail" {
			return command.Usage(fmt.Errorf("sql plan wants one statement, not %q", args[0]))
		}
		var text strings.Builder
		indent := make(map[string]string) // of the steps below a step
		for _, step := range plan.Rows {
			own := indent[string(step[1])]
			indent[string(step[0])] = own + "  "
			fmt.Fprintln(&text, own+cellText(step[3]))
		}
		return node.Printf(plan, "%s", &text)
	})
}

func queryDatabase(ctx context.Context, node *adminClient, database, query string, limit int) (rows inspect.Rows, err error) {
	err = node.Send(ctx, http.MethodPost, database+"/query?limit="+strconv.Itoa(limit), []byte(query), &rows)
	return rows, err
}

// cellText returns a value of a row for people.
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

// printable quotes a text that has control characters: clients have written it, and a terminal would obey them.
func printable(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsGraphic(r) }) {
		return strconv.QuoteToGraphic(text)
	}
	return text
}
