package cmd

import (
	"bytes"
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/mod/modfile"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
)

// moduleTemplate holds the files that "holdfast new" writes. The template is also a package of this
// module, so it is compiled and tested with the rest.
//
//go:embed newmodule
var moduleTemplate embed.FS

const (
	holdfastModule = "github.com/holdfast-dev/holdfast"
	templateName   = "newmodule"
	minGoVersion   = "1.26.0"
	// sourceCopyDir is where a generated module keeps its copy of an unpublished Holdfast version. The
	// original checkout cannot be used, because Docker builds and other machines cannot reach it.
	sourceCopyDir = "third_party/holdfast"
)

var modulePathPattern = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]*(/[A-Za-z0-9][A-Za-z0-9._-]*)*$`)

func newNewCommand(s IOStreams, p Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "new MODULE",
		Short: "Create a Go module with your own class",
		Long: `Create a Go module with an example class, a server program, tests, a Dockerfile and Helm
values. MODULE is a module path such as quiz or example.com/games/quiz. Its last element names
the new directory and the program.

If this binary was built from a checkout, the module gets a copy of that source in
` + sourceCopyDir + `, so that it builds anywhere. Otherwise it requires the published version.`,
		Example: `  holdfast new quiz
  cd quiz && go test ./... && go run .`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || !modulePathPattern.MatchString(args[0]) {
				return command.Usage(errors.New("new requires a module path, such as quiz or example.com/games/quiz"))
			}
			return nil
		},
	}
	var g moduleGenerator
	cmd.Flags().StringVar(&g.version, "version", "", "published Holdfast version to require")
	cmd.Flags().StringVar(&g.source, "source", "", "Holdfast checkout to copy (default: detected)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case g.version != "" && g.source != "":
			return command.Usage(errors.New("--version cannot be combined with --source"))
		case g.source != "" && !isCheckout(g.source):
			return command.Usage(fmt.Errorf("--source is %q: want the root of a Holdfast checkout", g.source))
		case g.version == "" && g.source == "":
			info, _ := debug.ReadBuildInfo()
			g.version, g.source = detectOrigin(info, p.Version, checkoutHints())
		}
		g.modulePath, g.dir, g.stderr = args[0], path.Base(args[0]), s.Stderr
		if err := g.run(cmd.Context()); err != nil {
			return fmt.Errorf("create module %s: %w", g.dir, err)
		}
		_, err := fmt.Fprintf(s.Stdout, "Created %s. Next:\n\n  cd %[1]s\n  go test ./...\n  go run .\n", g.dir)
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
	version, source string // exactly one is set
	stderr          io.Writer
}

// run creates g.dir, which must not exist. It removes the directory again on failure.
func (g moduleGenerator) run(ctx context.Context) (err error) {
	if err := os.Mkdir(g.dir, 0o755); err != nil {
		return fmt.Errorf("%w; choose another name or directory", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(g.dir))
		}
	}()
	if err := g.writeTemplate(); err != nil {
		return err
	}
	if g.source != "" {
		if err := g.copySource(ctx); err != nil {
			return err
		}
	} else if _, err := g.runGo(ctx, g.dir, "get", holdfastModule+"@"+g.version); err != nil {
		return fmt.Errorf("%w; to use a checkout of Holdfast instead, pass --source", err)
	}
	_, err = g.runGo(ctx, g.dir, "mod", "tidy")
	return err
}

func (g moduleGenerator) writeTemplate() error {
	entries, err := moduleTemplate.ReadDir(templateName)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		name := entry.Name()
		text, err := moduleTemplate.ReadFile(path.Join(templateName, name))
		if err != nil {
			return err
		}
		if strings.HasSuffix(name, "ignore") {
			name = "." + name
		}
		if err := g.writeFile(name, bytes.ReplaceAll(text, []byte(templateName), []byte(g.dir))); err != nil {
			return err
		}
	}
	goMod := fmt.Appendf(nil, "module %s\n\ngo %s\n", g.modulePath, minGoVersion)
	if g.source != "" {
		goMod = fmt.Appendf(goMod, "\nrequire %s v0.0.0\n\nreplace %[1]s => ./%s\n", holdfastModule, sourceCopyDir)
	}
	return g.writeFile("go.mod", goMod)
}

// copySource copies the files that Holdfast's library packages need to build on any platform. It copies only
// the files that "go list" reports, because a checkout may also hold data directories and keys.
func (g moduleGenerator) copySource(ctx context.Context) error {
	const fields = "Name,ImportPath,GoFiles,IgnoredGoFiles,EmbedFiles"
	list, err := g.runGo(ctx, g.source, "list", "-e", "-find", "-json="+fields, "./...")
	if err != nil {
		return err
	}
	files := []string{"go.mod", "go.sum", "LICENSE"}
	for decoder := json.NewDecoder(bytes.NewReader(list)); decoder.More(); {
		var pkg struct {
			Name, ImportPath                    string
			GoFiles, IgnoredGoFiles, EmbedFiles []string
		}
		if err := decoder.Decode(&pkg); err != nil {
			return fmt.Errorf("parse the output of go list: %w", err)
		}
		if pkg.Name == "main" {
			continue
		}
		otherPlatforms := slices.DeleteFunc(pkg.IgnoredGoFiles, func(name string) bool { return strings.HasSuffix(name, "_test.go") })
		for _, name := range slices.Concat(pkg.GoFiles, otherPlatforms, pkg.EmbedFiles) {
			files = append(files, filepath.Join(strings.TrimPrefix(pkg.ImportPath, holdfastModule), name))
		}
	}
	for _, name := range files {
		if err := g.copyFile(name, filepath.Join(sourceCopyDir, name)); err != nil {
			return err
		}
	}
	return g.copyFile("go.sum", "go.sum") // reuse Holdfast's checksums, to avoid lookups in the checksum database
}

func (g moduleGenerator) copyFile(from, to string) error {
	data, err := os.ReadFile(filepath.Join(g.source, from))
	if err != nil {
		return err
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

func (g moduleGenerator) runGo(ctx context.Context, dir string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir, cmd.Stderr = dir, g.stderr
	cmd.Env = append(cmd.Environ(), "GOWORK=off")
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s: %w", strings.Join(args, " "), err)
	}
	return out, nil
}
