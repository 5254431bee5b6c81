package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/actor/sqlite"
	"github.com/holdfast-dev/holdfast/transport/inspect"
)

func newSQLExportCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export CLASS NAME FILE",
		Short: "Export an object's database to a SQLite file",
		Long: `Write a consistent snapshot of an object's database to a new SQLite file. The object keeps
running. Its key-value data and alarm are not exported.`,
		Example: `  holdfast sql export Club chess chess.sqlite`,
	}
	private := cmd.Flags().Bool("include-private", false, "allow exporting private tables; the node logs this")
	return databaseCommand(s, cmd, func(ctx context.Context, node *AdminClient, database string, args []string) error {
		content, err := node.Stream(ctx, fmt.Sprintf("%s/export?include-private=%t", database, *private), nil, 0)
		if err != nil {
			return err
		}
		defer content.Close()
		file, err := os.OpenFile(args[0], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return fmt.Errorf("create export file: %w", err)
		}
		size, err := io.Copy(file, content)
		if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
			return errors.Join(fmt.Errorf("the export was interrupted after %d bytes: %w; try again", size, err), os.Remove(args[0]))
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
	return databaseCommand(s, cmd, func(ctx context.Context, node *AdminClient, database string, args []string) (err error) {
		dir, err := os.MkdirTemp("", "holdfast-import-")
		if err != nil {
			return fmt.Errorf("create a temporary copy of %s: %w; set TMPDIR", args[0], err)
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
		converted := filepath.Join(dir, "converted.sqlite")
		if err := sqlite.Convert(ctx, args[0], converted); err != nil {
			return err
		}
		size, err := upload(ctx, node, fmt.Sprintf("%s/import?replace=%t", database, *replace), converted)
		if err != nil {
			return err
		}
		return node.Printf(inspect.ImportResult{Bytes: size}, "Imported %d bytes from %s.\n", size, args[0])
	})
}

func upload(ctx context.Context, node *AdminClient, path, name string) (size int64, err error) {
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
