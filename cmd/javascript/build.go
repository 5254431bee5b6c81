package javascript

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/internal/deployments"
	"github.com/holdfast-dev/holdfast/objects/js/project"
)

const projectArgHelp = `DIR contains wrangler.jsonc, wrangler.json or wrangler.toml, and defaults to the current
directory. FILE is the main module, if the configuration names none.`

const buildHelp = `Build a Wrangler project into a bundle file, and check that it loads.

` + projectArgHelp + `

  holdfast build chat --output chat.bundle
  holdfast --script chat.bundle

The node reloads the file when it changes, without a restart. Objects keep their data, alarms
and hibernating sockets.`

func newBuildCommand(s cmd.IOStreams) *cobra.Command {
	var options project.Options
	var output string
	c := &cobra.Command{
		Use:   "build [DIR|FILE]",
		Short: "Build a JavaScript project into a bundle file",
		Long:  buildHelp,
		Args:  optionalProjectArg,
		RunE: func(c *cobra.Command, args []string) error {
			options.Output = s.Stderr
			var dir string
			dir, options.Main = projectPath(args)
			return build(c.Context(), s.Stdout, dir, output, options)
		},
	}
	c.Flags().StringVarP(&output, "output", "o", "", "bundle file to write (default PROJECT.bundle)")
	c.Flags().StringVarP(&options.Environment, "env", "e", "", "environment in the Wrangler configuration")
	return c
}

// buildProject bundles the project in dir, prints its warnings and returns the version ID.
func buildProject(ctx context.Context, dir string, options project.Options, notes io.Writer) (*project.BuildResult, string, error) {
	p, err := project.Read(dir, options)
	if err != nil {
		return nil, "", err
	}
	built, err := p.Build(ctx)
	if err != nil {
		return nil, "", err
	}
	for _, note := range append(p.Warnings(), built.Warnings...) {
		printf(notes, "note: %s\n", note)
	}
	version, err := built.Bundle.Hash()
	return built, version, err
}

func build(ctx context.Context, out io.Writer, dir, output string, options project.Options) error {
	built, version, err := buildProject(ctx, dir, options, out)
	if err != nil {
		return err
	}
	b := built.Bundle
	if err := deployments.Validate(ctx, b); err != nil {
		return err
	}
	data, err := b.Pack()
	if err != nil {
		return err
	}
	output = cmp.Or(output, b.Script+".bundle")
	if err := deployments.WriteFile(output, data); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%s: %d KiB, version %s\nrun it: holdfast --script %s\n", output, (len(data)+1023)>>10, version[:12], output)
	return err
}

func optionalProjectArg(_ *cobra.Command, args []string) error {
	if len(args) > 1 {
		return command.Usage(fmt.Errorf("want at most one project, got %q", args))
	}
	return nil
}

// projectPath returns the project directory. If the argument is a file, it also returns that file as
// the main module.
func projectPath(args []string) (dir, main string) {
	if len(args) == 0 {
		return ".", ""
	}
	if info, err := os.Stat(args[0]); err == nil && !info.IsDir() {
		if file, err := filepath.Abs(args[0]); err == nil {
			return project.FindRoot(file)
		}
	}
	return args[0], ""
}

// printf prints a progress message and ignores write errors.
func printf(out io.Writer, format string, args ...any) { _, _ = fmt.Fprintf(out, format, args...) }
