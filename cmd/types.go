package cmd

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/typescript"
	"github.com/holdfast-dev/holdfast/transport/client/js"
)

func newTypesCommand(s IOStreams, p Program) *cobra.Command {
	var output, clientDir string
	var check bool
	cmd := &cobra.Command{
		Use:   "types",
		Short: "Generate TypeScript types for the Go classes",
		Long: `Generate TypeScript types for the public methods and the listed channels of this program's Go classes.
The type Classes is the type argument of the client library's Client.

Nodes serve that library to browsers at /holdfast/client.js. For tsc, a bundler or Node, --client writes
it to a directory.`,
		Example: `  holdfast types --output web/api.d.ts --client .holdfast/client
  holdfast types --output web/api.d.ts --check`,
		Args: command.NoArgs,
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&output, "output", "", "write the types to this `file`; without any flag, they are printed")
	flags.BoolVar(&check, "check", false, "leave the --output file as it is, and fail if it is out of date")
	flags.StringVar(&clientDir, "client", "", "write the client library to this `directory`")
	cmd.RunE = func(*cobra.Command, []string) error {
		if check && output == "" {
			return command.Usage(errors.New("--check requires --output"))
		}
		text, err := p.declarations()
		switch {
		case err != nil:
		case check:
			err = checkTypes(output, text)
		case output != "":
			err = writeGenerated(output, text)
		case clientDir == "":
			_, err = io.WriteString(s.Stdout, text)
		}
		if err != nil || clientDir == "" {
			return err
		}
		return errors.Join(
			writeGenerated(filepath.Join(clientDir, "client.js"), js.Module()),
			// The library passes the check with its own compiler options, which may not be the user's.
			writeGenerated(filepath.Join(clientDir, "client.ts"), typescript.Header+"// @ts-nocheck\n"+js.Source()))
	}
	return cmd
}

func (p Program) declarations() (string, error) {
	for name, class := range p.Classes {
		if err := class.Validate(name); err != nil {
			return "", err
		}
	}
	return typescript.Declarations(p.Classes)
}

func checkTypes(file, want string) error {
	got, err := os.ReadFile(file)
	if err == nil && strings.ReplaceAll(string(got), "\r\n", "\n") != want { // Git may have converted the line endings
		err = fmt.Errorf("%s does not match the Go classes", file)
	}
	if err != nil {
		return fmt.Errorf("%w: run the command without --check to generate it", err)
	}
	return nil
}

// writeGenerated writes a generated file. It does not overwrite a file that a person has written, and does
// not touch one that is up to date, which would wake the tools that watch it.
func writeGenerated(file, text string) error {
	old, err := os.ReadFile(file)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case string(old) == text:
		return nil
	case len(old) > 0 && !strings.HasPrefix(string(old), "// Code generated "):
		return fmt.Errorf("%s exists and is not a generated file: remove it, or choose another path", file)
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, []byte(text), 0o644)
}
