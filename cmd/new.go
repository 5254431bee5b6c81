package cmd

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
)

// newModule is a module as `holdfast new` writes it, but for go.mod. It is a program of
// ours, too, so that it compiles and its tests run with all others.
//
//go:embed newmodule
var newModule embed.FS

const (
	ownModule      = "github.com/holdfast-dev/holdfast"
	newModuleName  = "newmodule"
	newGo          = "1.26.0"
	modulePathText = `^[a-z0-9][a-z0-9._-]*(/[A-Za-z0-9][A-Za-z0-9._-]*)*$`
)

var modulePath = regexp.MustCompile(modulePathText)

func newNewCommand(s IOStreams, p Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "new MODULE",
		Short: "Write a module with a class of your own",
		Long: `Write a Go module with one class, the program that serves it, tests on one and on
three nodes, a Dockerfile, and values for the Helm chart. MODULE is its path, as quiz or
example.com/games/quiz; the last part is the folder that is made, and the program's name.`,
		Example: `  holdfast new quiz
  cd quiz && go test ./... && go run .`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || !modulePath.MatchString(args[0]) {
				return command.Usage(errors.New("new wants the path of a module, as quiz or example.com/games/quiz"))
			}
			return nil
		},
	}
	version := cmd.Flags().String("version", "", "version of Holdfast that it needs; default: this one, or else the latest")
	replace := cmd.Flags().String("replace", "", "folder of a checkout of Holdfast to build with instead")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *version == "" && strings.HasPrefix(p.build().Version, "v") {
			*version = p.build().Version
		}
		m := module{path: args[0], version: *version, replace: *replace}
		if err := m.write(); err != nil {
			return err
		}
		if err := m.tidy(cmd, s); err != nil {
			return err
		}
		_, err := fmt.Fprintf(s.Stdout, "The module is in %s. Try it:\n\n  cd %[1]s\n  go test ./...\n  go run .\n", m.name())
		return err
	}
	return cmd
}

// module is one that is being made.
type module struct {
	path    string
	version string // of ours that it needs; "": the latest
	replace string // folder that takes its place; "": none
}

func (m module) name() string { return path.Base(m.path) }

// write makes the folder, which must not be there, and all files but go.sum.
func (m module) write() error {
	if err := os.Mkdir(m.name(), 0o755); err != nil {
		return fmt.Errorf("make the folder of the module: %w", err)
	}
	files, err := fs.Sub(newModule, newModuleName)
	if err != nil {
		return err
	}
	entries, err := fs.ReadDir(files, ".")
	if err != nil {
		return err
	}
	for _, entry := range entries {
		text, err := fs.ReadFile(files, entry.Name())
		if err != nil {
			return err
		}
		name := strings.Replace(entry.Name(), "gitignore", ".gitignore", 1)
		text = bytes.ReplaceAll(text, []byte(newModuleName), []byte(m.name()))
		if err := os.WriteFile(filepath.Join(m.name(), name), text, 0o644); err != nil {
			return err
		}
	}
	goMod := "module " + m.path + "\n\ngo " + newGo + "\n"
	if m.replace != "" {
		folder, err := filepath.Abs(m.replace)
		if err != nil {
			return err
		}
		goMod += "\nreplace " + ownModule + " => " + folder + "\n"
	}
	return os.WriteFile(filepath.Join(m.name(), "go.mod"), []byte(goMod), 0o644)
}

// tidy has Go fill in what the module needs.
func (m module) tidy(cmd *cobra.Command, s IOStreams) error {
	steps := [][]string{{"mod", "tidy"}}
	if m.version != "" && m.replace == "" {
		steps = [][]string{{"get", ownModule + "@" + m.version}, {"mod", "tidy"}}
	}
	for _, step := range steps {
		run := exec.CommandContext(cmd.Context(), "go", step...)
		run.Dir = m.name()
		run.Stdout = s.Stderr
		run.Stderr = s.Stderr
		if err := run.Run(); err != nil {
			return fmt.Errorf("the module is in %s, but 'go %s' failed there: %w", m.name(), strings.Join(step, " "), err)
		}
	}
	return nil
}
