package javascript

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/objects/js"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/js/project"
)

const buildHelp = `Make a bundle of a Wrangler project, for nodes to run.

DIR has wrangler.jsonc, wrangler.json or wrangler.toml; default: this directory. FILE is a
main module, for a project file that names none. The bundle is evaluated before it is written, so one that is there also runs:

  holdfast build chat --output chat.bundle
  holdfast --script chat.bundle

A node follows the file. What is built into it again takes the place of what runs, without
a restart: objects keep their data, alarms and hibernating sockets.`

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

func build(ctx context.Context, out io.Writer, dir, output string, options project.Options) error {
	p, err := project.Read(dir, options)
	if err != nil {
		return err
	}
	built, err := p.Build(ctx)
	if err != nil {
		return err
	}
	if err := Validate(ctx, built.Bundle); err != nil {
		return err
	}
	data, err := built.Bundle.Pack()
	if err != nil {
		return err
	}
	if output == "" {
		output = p.Name() + ".bundle"
	}
	if err := WriteFile(output, data); err != nil {
		return err
	}
	for _, note := range append(p.Warnings(), built.Warnings...) {
		printf(out, "note: %s\n", note)
	}
	hash, err := built.Bundle.Hash()
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%s: %d KiB, version %s\nrun it: holdfast --script %s\n", output, (len(data)+1023)>>10, hash[:12], output)
	return err
}

// Validate evaluates the top-level code of a bundle in a temporary runtime, without a node.
func Validate(ctx context.Context, b *bundle.Bundle) error {
	runtime := js.New(js.Config{VMs: 1, Workers: 1})
	defer runtime.Close()
	_, err := runtime.Load(ctx, b, js.LoadOptions{Name: qualifiedClassName, IDNames: b.IDNames()})
	return err
}

func optionalProjectArg(_ *cobra.Command, args []string) error {
	if len(args) > 1 {
		return command.Usage(fmt.Errorf("want at most one project, got %q", args))
	}
	return nil
}

// projectPath returns the project directory, and the main module if the argument is a file.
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
