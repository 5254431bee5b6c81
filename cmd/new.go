package cmd

import (
	"context"
	"errors"
	"fmt"
	"go/format"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/mod/modfile"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
)

const (
	holdfastModule = "github.com/holdfast-dev/holdfast"
	minGoVersion   = "1.26.0"
	// namePlaceholder stands for the program's name in the files of a template.
	namePlaceholder = "newmodule"
	// basicTemplateDir also holds the files that all templates share.
	basicTemplateDir = "cmd/newmodule"
)

// templateDirs maps the values of --template to directories of Holdfast's source. They are packages,
// so they are compiled and tested with the rest. They are read from the source that the new module
// depends on, so they always match its API.
func templateDirs() map[string]string {
	return map[string]string{"basic": basicTemplateDir, "game": "objects/demos/arena"}
}

var modulePathPattern = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]*(/[A-Za-z0-9][A-Za-z0-9._-]*)*$`)

func newNewCommand(s IOStreams, p Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "new MODULE",
		Short: "Create a Go module with your own classes",
		Long: `Create a Go module with classes, a server program, tests, a Dockerfile and Helm values.
MODULE is a module path such as visits or example.com/games/mygame. Its last element names the
new directory and the program. The templates are:

  basic  one small class
  game   a multiplayer game with sign-in and a browser page

If this binary was built from a clone of Holdfast, go.mod refers to that clone with a replace
directive. Otherwise it requires the published version.`,
		Example: `  holdfast new visits
  holdfast new --template game example.com/games/mygame`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || !modulePathPattern.MatchString(args[0]) {
				return command.Usage(errors.New("new requires a module path, not a directory, such as visits or example.com/games/mygame"))
			}
			return nil
		},
	}
	var g moduleGenerator
	template := cmd.Flags().String("template", "basic", "what to generate: basic or game")
	cmd.Flags().StringVar(&g.version, "version", "", "published Holdfast version to require")
	cmd.Flags().StringVar(&g.source, "source", "", "clone of Holdfast to refer to (default: detected)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch g.templateDir = templateDirs()[*template]; {
		case g.templateDir == "":
			return command.Usage(fmt.Errorf("--template is %q: want basic or game", *template))
		case g.version != "" && g.source != "":
			return command.Usage(errors.New("--version cannot be combined with --source"))
		case g.source != "" && !isCheckout(g.source):
			return command.Usage(fmt.Errorf("--source is %q: want the root of a clone of Holdfast", g.source))
		case g.version == "" && g.source == "":
			info, _ := debug.ReadBuildInfo()
			g.version, g.source = detectOrigin(info, p.Version, checkoutHints())
		}
		g.modulePath, g.dir, g.stderr = args[0], path.Base(args[0]), s.Stderr
		if err := g.run(cmd.Context()); err != nil {
			return fmt.Errorf("create module %s: %w", g.dir, err)
		}
		_, err := fmt.Fprintf(s.Stdout, "Created %s. Next:\n\n  cd %[1]s\n  go test ./...\n  go run . dev\n", g.dir)
		return err
	}
	return cmd
}

// detectOrigin returns the published Holdfast version that this binary was built from. If there is
// none, it looks for a source checkout that contains one of the paths in hints. info may be nil.
func detectOrigin(info *debug.BuildInfo, release string, hints []string) (version, source string) {
	version = "latest"
	if info != nil {
		// A build from a checkout also has a version, but only a downloaded module has a checksum.
		for _, m := range append(info.Deps, &info.Main) {
			if m.Path == holdfastModule && m.Sum != "" && m.Replace == nil {
				return m.Version, ""
			}
		}
		if info.Main.Path == holdfastModule && strings.HasPrefix(release, "v") {
			version = release
		}
	}
	for _, dir := range hints {
		for ; filepath.IsAbs(dir) && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			if isCheckout(dir) {
				return "", dir
			}
		}
	}
	return version, ""
}

// checkoutHints returns paths that may be inside a checkout. The path of this source file is the
// most reliable hint, but -trimpath removes it. A failed lookup yields "", which detectOrigin skips.
func checkoutHints() []string {
	_, sourceFile, _, _ := runtime.Caller(0)
	executable, _ := os.Executable()
	workDir, _ := os.Getwd()
	return []string{sourceFile, executable, workDir}
}

func isCheckout(dir string) bool {
	goMod, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	return err == nil && modfile.ModulePath(goMod) == holdfastModule
}

type moduleGenerator struct {
	modulePath, dir string
	templateDir     string // relative to the root of Holdfast's source
	version, source string // exactly one is set
	stderr          io.Writer
}

// run creates g.dir, which must not exist. It removes the directory again on failure.
func (g moduleGenerator) run(ctx context.Context) (err error) {
	if _, err := exec.LookPath("go"); err != nil {
		return fmt.Errorf("%w; install Go %s or later from https://go.dev/dl", err, minGoVersion)
	}
	if err := os.Mkdir(g.dir, 0o755); err != nil {
		return fmt.Errorf("%w; choose another name or directory", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(g.dir))
		}
	}()
	root, err := g.requireHoldfast(ctx)
	if err != nil {
		return err
	}
	if err := g.copyTemplate(os.DirFS(root)); err != nil {
		return fmt.Errorf("copy the template from %s: %w", root, err)
	}
	_, err = g.runGo(ctx, "mod", "tidy")
	return err
}

// requireHoldfast writes go.mod, and returns the directory of the source that it refers to.
func (g moduleGenerator) requireHoldfast(ctx context.Context) (string, error) {
	goMod := fmt.Appendf(nil, "module %s\n\ngo %s\n", g.modulePath, minGoVersion)
	if g.source == "" {
		if err := g.writeFile("go.mod", goMod); err != nil {
			return "", err
		}
		if _, err := g.runGo(ctx, "get", holdfastModule+"@"+g.version); err != nil {
			return "", fmt.Errorf("cannot download Holdfast %s: %w\nName a published version with --version, or use a clone:\n\n"+
				"  git clone https://%s\n  holdfast new --source holdfast %s", g.version, err, holdfastModule, g.modulePath)
		}
		return g.runGo(ctx, "list", "-m", "-f", "{{.Dir}}", holdfastModule)
	}
	root, err := filepath.Abs(g.source) // so that the module can be moved
	if err != nil {
		return "", err
	}
	sums, err := os.ReadFile(filepath.Join(root, "go.sum")) // reused to avoid lookups in the checksum database
	if err != nil {
		return "", err
	}
	goMod = fmt.Appendf(goMod, "\nrequire %s v0.0.0\n\nreplace %[1]s => %s\n", holdfastModule, modfile.AutoQuote(root))
	return root, errors.Join(g.writeFile("go.mod", goMod), g.writeFile("go.sum", sums))
}

// copyTemplate copies the shared files and then the template, which may replace them.
func (g moduleGenerator) copyTemplate(source fs.FS) error {
	for _, name := range []string{"Dockerfile", "Makefile", ".gitignore"} {
		if err := g.copyFile(source, path.Join(basicTemplateDir, name), name); err != nil {
			return err
		}
	}
	return fs.WalkDir(source, g.templateDir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		switch {
		case err != nil:
			return err
		case entry.IsDir() && outputDirPattern.MatchString(entry.Name()):
			return fs.SkipDir
		case !info.Mode().IsRegular() || info.Size() > maxTemplateFileBytes:
			return nil
		}
		return g.copyFile(source, name, strings.TrimPrefix(name, g.templateDir+"/"))
	})
}

// Running or building a template inside a clone leaves data, keys and executables, which are not copied.
var outputDirPattern = regexp.MustCompile(`^(\..*|holdfast-.*|bin|node_modules|chaos-report)$`)

const maxTemplateFileBytes = 4 << 20

// copyFile copies a file of a template, and gives it the module's import path and name.
func (g moduleGenerator) copyFile(source fs.FS, from, to string) error {
	data, err := fs.ReadFile(source, from)
	if err != nil {
		return err
	}
	data = []byte(strings.NewReplacer(
		path.Join(holdfastModule, g.templateDir), g.modulePath,
		namePlaceholder, g.dir,
		"// Command "+path.Base(g.templateDir)+" ", "// Command "+g.dir+" ",
	).Replace(string(data)))
	if path.Ext(to) == ".go" {
		if data, err = format.Source(data); err != nil { // sorts the imports
			return fmt.Errorf("%s: %w", from, err)
		}
	}
	return g.writeFile(to, data)
}

func (g moduleGenerator) writeFile(name string, data []byte) error {
	name = filepath.Join(g.dir, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return os.WriteFile(name, data, 0o644)
}

// runGo runs the go command in the new module and returns its output.
func (g moduleGenerator) runGo(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir, cmd.Stderr = g.dir, g.stderr
	cmd.Env = append(cmd.Environ(), "GOWORK=off")
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w", args[0], err)
	}
	return strings.TrimSpace(string(out)), nil
}
