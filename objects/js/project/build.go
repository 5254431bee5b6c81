package project

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/evanw/esbuild/pkg/api"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// mainModule is the name of esbuild's output module.
const mainModule = "index.js"

// BuildResult is the output of [Project.Build].
type BuildResult struct {
	Bundle *bundle.Bundle
	// Warnings are messages to show to the user.
	Warnings []string
	// Unsupported repeats those warnings of the project and the build that concern unknown keys,
	// unsupported features and WebAssembly. The program runs, but may fail when it uses them.
	Unsupported []string
	// Files are the absolute, sorted paths of the build's inputs. A change to any of them requires
	// a rebuild.
	Files []string
}

// BuildError holds esbuild's error messages, with file names, positions and source lines.
type BuildError struct{ Text string }

func (e *BuildError) Error() string { return "project: build failed:\n" + e.Text }

// Build runs the project's build command, if any, and bundles the sources.
func (p *Project) Build(ctx context.Context) (*BuildResult, error) {
	if err := p.runCommand(ctx); err != nil {
		return nil, err
	}
	built := &BuildResult{Bundle: &bundle.Bundle{}, Files: []string{p.file}, Unsupported: slices.Clone(p.report.unsupported)}
	p.applySettings(built.Bundle)
	for _, name := range p.varFiles() {
		built.Files = append(built.Files, filepath.Join(p.dir, name))
	}
	if err := p.addModules(built); err != nil {
		return nil, err
	}
	if err := errors.Join(p.collectAssets(built), p.collectStores(built)); err != nil {
		return nil, fmt.Errorf("project: %w", err)
	}
	built.Warnings = append(built.Warnings, lint(built.Bundle)...)
	slices.Sort(built.Files)
	built.Files = slices.Compact(built.Files)
	if err := built.Bundle.Validate(); err != nil {
		return nil, fmt.Errorf("project: %w", err)
	}
	return built, nil
}

// addModules adds the project's code to the bundle. Even with no_bundle, sources that import
// built-in modules or use the globals of Node.js are bundled, because the runtime has neither.
func (p *Project) addModules(built *BuildResult) error {
	b := built.Bundle
	if !p.settings.NoBundle {
		return p.bundle(built)
	}
	if err := p.collectModules(built); err != nil {
		return err
	}
	if slices.ContainsFunc(b.Modules, importsBuiltin) || b.HasFlag("nodejs_compat") && slices.ContainsFunc(b.Modules, usesNodeGlobal) {
		b.Modules = nil
		return p.bundle(built)
	}
	statement := p.addPlaceholders(b)
	for i, m := range b.Modules {
		if m.Name == b.Main {
			b.Modules[i].Body = append([]byte(statement), m.Body...) // line numbers stay the same
		}
	}
	return nil
}

func (p *Project) runCommand(ctx context.Context) error {
	build := p.settings.Build
	if build.Command == "" {
		return nil
	}
	c := exec.CommandContext(ctx, "sh", "-c", build.Command)
	c.Dir = filepath.Join(p.dir, build.Dir)
	// Put the executables of installed packages on the PATH, as npm run does.
	c.Env = append(os.Environ(), "PATH="+strings.Join(append(p.binDirs(), os.Getenv("PATH")), string(os.PathListSeparator)))
	c.Stdout, c.Stderr = p.options.Output, p.options.Output
	if err := c.Run(); err != nil {
		return fmt.Errorf("project: build.command %q: %w", build.Command, err)
	}
	return nil
}

// binDirs returns node_modules/.bin for the project directory and its ancestors, nearest first.
func (p *Project) binDirs() []string {
	var all []string
	for dir := p.dir; ; dir = filepath.Dir(dir) {
		all = append(all, filepath.Join(dir, "node_modules", ".bin"))
		if dir == filepath.Dir(dir) {
			return all
		}
	}
}

// bundle combines the sources into one module with esbuild.
func (p *Project) bundle(built *BuildResult) error {
	imports := &importResolver{project: p, built: built}
	options := p.buildOptions(imports)
	built.Bundle.Main = mainModule
	options.Banner = map[string]string{"js": p.addPlaceholders(built.Bundle)}
	if built.Bundle.HasFlag("nodejs_compat") {
		options.Inject = []string{ownPrefix + "globals"}
	}
	result := api.Build(options)
	for _, file := range result.OutputFiles {
		if filepath.Base(file.Path) == mainModule {
			imports.builtins = requestedBuiltins(file.Contents)
		}
	}
	if len(imports.builtins) > 0 {
		result = api.Build(options)
	}
	if err := buildError(result.Errors); err != nil {
		return err
	}
	built.Warnings = append(built.Warnings, formatMessages(result.Warnings, api.WarningMessage)...)
	for _, file := range result.OutputFiles {
		if strings.HasSuffix(file.Path, ".map") {
			built.Bundle.SourceMap = file.Contents
			continue
		}
		built.Bundle.Modules = append(built.Bundle.Modules, bundle.Module{Name: mainModule, Kind: bundle.ModuleJS, Body: file.Contents})
	}
	var meta struct{ Inputs map[string]json.RawMessage }
	if err := json.Unmarshal([]byte(result.Metafile), &meta); err != nil {
		return fmt.Errorf("project: parse esbuild metafile: %w", err)
	}
	for name := range meta.Inputs {
		if !strings.Contains(name, ":") { // virtual modules have a namespace prefix
			built.Files = append(built.Files, filepath.Join(p.dir, filepath.FromSlash(name)))
		}
	}
	slices.SortFunc(built.Bundle.Modules, func(a, b bundle.Module) int { return strings.Compare(a.Name, b.Name) })
	imports.checkGlobalBuffer()
	return nil
}

func (p *Project) buildOptions(imports *importResolver) api.BuildOptions {
	s := &p.settings
	define := map[string]string{"navigator.userAgent": `"Cloudflare-Workers"`, "process.env.NODE_ENV": `"production"`}
	if p.options.Development {
		define["process.env.NODE_ENV"] = `"development"`
	}
	maps.Copy(define, s.Define)
	return api.BuildOptions{
		EntryPoints: []string{filepath.Join(p.dir, filepath.FromSlash(s.Main))}, AbsWorkingDir: p.dir,
		Bundle: true, Outfile: mainModule, Metafile: true, LogLevel: api.LogLevelSilent,
		Format: api.FormatESModule, Target: api.ES2023, Platform: api.PlatformNeutral, Charset: api.CharsetUTF8,
		// Use the same package export conditions as Wrangler.
		Conditions: []string{"workerd", "worker", "browser"}, MainFields: []string{"browser", "module", "main"},
		Sourcemap: api.SourceMapExternal, SourcesContent: api.SourcesContentInclude,
		KeepNames: s.KeepNames == nil || *s.KeepNames,
		Define:    define, Alias: s.Alias, Tsconfig: s.TSConfig, JSXFactory: s.JSXFactory, JSXFragment: s.JSXFragment,
		MinifySyntax: s.Minify, MinifyWhitespace: s.Minify, MinifyIdentifiers: s.Minify,
		Loader:   map[string]api.Loader{".js": api.LoaderJSX, ".mjs": api.LoaderJSX, ".cjs": api.LoaderJSX},
		External: []string{"holdfast:async-context", "holdfast:node"}, // provided by the runtime
		Plugins:  []api.Plugin{imports.plugin()},
	}
}

func buildError(messages []api.Message) error {
	if len(messages) == 0 {
		return nil
	}
	return &BuildError{Text: strings.Join(formatMessages(messages, api.ErrorMessage), "\n")}
}

func formatMessages(messages []api.Message, kind api.MessageKind) []string {
	lines := api.FormatMessages(messages, api.FormatMessagesOptions{Kind: kind, TerminalWidth: 120})
	for i, line := range lines {
		lines[i] = strings.TrimSpace(line)
	}
	return lines
}

var errMainNotJS = errors.New("with no_bundle, the main module must be a .js or .mjs file")

// collectModules implements no_bundle. It adds the main module and the other modules under the base
// directory without transforming them.
func (p *Project) collectModules(built *BuildResult) error {
	s := &p.settings
	entry := filepath.Join(p.dir, filepath.FromSlash(s.Main))
	base := filepath.Dir(entry)
	if s.BaseDir != "" {
		base = filepath.Join(p.dir, filepath.FromSlash(s.BaseDir))
	}
	main, err := filepath.Rel(base, entry)
	if err != nil || strings.HasPrefix(main, "..") {
		return fmt.Errorf("project: main %s is not in base_dir %s", s.Main, base)
	}
	if !slices.Contains([]string{".js", ".mjs"}, filepath.Ext(main)) {
		return fmt.Errorf("project: %s: %w", s.Main, errMainNotJS)
	}
	built.Bundle.Main = filepath.ToSlash(main)
	if s.FindAdditionalModules != nil && !*s.FindAdditionalModules {
		return p.addModule(built, base, main, bundle.ModuleJS)
	}
	return filepath.WalkDir(base, func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return fmt.Errorf("project: %w", err)
		}
		if entry.IsDir() {
			if name := entry.Name(); file != base && (name == "node_modules" || strings.HasPrefix(name, ".")) {
				return filepath.SkipDir
			}
			return nil
		}
		name, err := filepath.Rel(base, file)
		if err != nil {
			return fmt.Errorf("project: %w", err)
		}
		kind, err := p.moduleKind(filepath.ToSlash(name))
		if err != nil && !errors.Is(err, errWebAssembly) {
			return fmt.Errorf("project: %w", err)
		}
		if kind == "" && slices.Contains([]string{".js", ".mjs"}, filepath.Ext(name)) {
			kind = bundle.ModuleJS
		}
		if kind == "" {
			return nil
		}
		return p.addModule(built, base, name, kind)
	})
}

func (p *Project) addModule(built *BuildResult, base, name string, kind bundle.ModuleKind) error {
	file := filepath.Join(base, name)
	info, err := os.Stat(file)
	if err != nil {
		return fmt.Errorf("project: %w", err)
	}
	if info.Size() > bundle.MaxBytes {
		return fmt.Errorf("project: %s: %w", name, bundle.ErrTooLarge)
	}
	body, err := os.ReadFile(file)
	if err != nil {
		return fmt.Errorf("project: %w", err)
	}
	built.Files = append(built.Files, file)
	built.Bundle.Modules = append(built.Bundle.Modules, bundle.Module{Name: filepath.ToSlash(name), Kind: kind, Body: body})
	return nil
}

// WatchDirs returns the input directories of the project's build command: build.watch_dir, which
// defaults to src. It returns nil if there is no build command.
func (p *Project) WatchDirs() (dirs []string) {
	build := p.settings.Build
	if build.Command == "" {
		return nil
	}
	if json.Unmarshal(build.WatchDir, &dirs) != nil || len(dirs) == 0 {
		dirs = []string{"src"}
		_ = json.Unmarshal(build.WatchDir, &dirs[0]) // keep the default unless the value is a string
	}
	for i, dir := range dirs {
		dirs[i] = filepath.Join(p.dir, dir)
	}
	return dirs
}

// unsupportedAPIs returns source fragments that indicate the use of an unsupported Workers API.
func unsupportedAPIs() []string {
	return []string{
		"new HTMLRewriter", "new EventSource", "WebAssembly.", "ctx.facets", "ctx.container", "getCurrentBookmark(",
		"getBookmarkForTime(", "onNextSessionRestoreBookmark(", "RegExp.$1",
	}
}

// lint returns a warning for each unsupported API that the sources mention. These are warnings
// rather than errors, because libraries often contain code that never runs.
func lint(b *bundle.Bundle) (warnings []string) {
	sources := sync.OnceValue(b.Sources)
	for _, api := range unsupportedAPIs() {
		if !slices.ContainsFunc(b.Modules, func(m bundle.Module) bool {
			return m.Kind == bundle.ModuleJS && bytes.Contains(m.Body, []byte(api))
		}) {
			continue
		}
		for _, file := range slices.Sorted(maps.Keys(sources())) {
			if before, _, found := strings.Cut(sources()[file], api); found {
				warnings = append(warnings, fmt.Sprintf("%s:%d mentions %s, which Holdfast does not support: see docs/reference/compatibility.md",
					file, 1+strings.Count(before, "\n"), strings.TrimRight(api, ".(")))
				break
			}
		}
	}
	return warnings
}
