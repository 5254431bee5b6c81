package project

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/evanw/esbuild/pkg/api"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// mainModule is the name of the module that all sources become.
const mainModule = "index.js"

// Built is a bundle and what it was made from.
type Built struct {
	Bundle *bundle.Bundle
	// Notes are warnings about the sources, for people.
	Notes []string
	// Files are those that were read, absolute and sorted. A change to one of them, or to
	// the project file, makes another bundle.
	Files []string
}

// BuildError says what is wrong with the sources, as esbuild shows it: with file, line
// and the line itself.
type BuildError struct{ Text string }

func (e *BuildError) Error() string { return "project: the sources cannot be built:\n" + e.Text }

// Build runs the project's own build command, if it has one, and makes a bundle of the sources.
func (p *Project) Build(ctx context.Context) (*Built, error) {
	if err := p.runCommand(ctx); err != nil {
		return nil, err
	}
	built := &Built{Bundle: &bundle.Bundle{Main: mainModule}, Files: []string{p.file}}
	p.describe(built.Bundle)
	for _, name := range p.varFiles() {
		built.Files = append(built.Files, filepath.Join(p.dir, name))
	}
	var err error
	if p.settings.NoBundle {
		err = p.collect(built)
	} else {
		err = p.bundle(built)
	}
	if err != nil {
		return nil, err
	}
	if err := p.collectAssets(built); err != nil {
		return nil, fmt.Errorf("project: %w", err)
	}
	built.Notes = append(built.Notes, lint(built.Bundle)...)
	slices.Sort(built.Files)
	built.Files = slices.Compact(built.Files)
	if err := built.Bundle.Check(); err != nil {
		return nil, fmt.Errorf("project: %w", err)
	}
	return built, nil
}

func (p *Project) runCommand(ctx context.Context) error {
	build := p.settings.Build
	if build.Command == "" {
		return nil
	}
	c := exec.CommandContext(ctx, "sh", "-c", build.Command)
	c.Dir = filepath.Join(p.dir, build.Dir)
	// Programs of installed packages are found as npm lets them be found.
	c.Env = append(os.Environ(), "PATH="+strings.Join(append(p.programs(), os.Getenv("PATH")), string(os.PathListSeparator)))
	out := p.options.Output
	if out == nil {
		out = io.Discard
	}
	c.Stdout, c.Stderr = out, out
	if err := c.Run(); err != nil {
		return fmt.Errorf("project: build.command %q: %w", build.Command, err)
	}
	return nil
}

// programs returns the directories that have the programs of installed packages, the nearest first.
func (p *Project) programs() []string {
	var all []string
	for dir := p.dir; ; dir = filepath.Dir(dir) {
		all = append(all, filepath.Join(dir, "node_modules", ".bin"))
		if dir == filepath.Dir(dir) {
			return all
		}
	}
}

// bundle has esbuild make one module of the sources.
func (p *Project) bundle(built *Built) error {
	imports := &imports{project: p, built: built}
	options := p.buildOptions(imports)
	if built.Bundle.Has("nodejs_compat") {
		options.Inject = []string{nodeGlobals}
	}
	result := api.Build(options)
	if imports.hooks {
		options.Supported = lowered()
		result = api.Build(options)
	}
	if err := buildError(result.Errors); err != nil {
		return err
	}
	built.Notes = append(built.Notes, texts(result.Warnings, api.WarningMessage)...)
	for _, file := range result.OutputFiles {
		if strings.HasSuffix(file.Path, ".map") {
			built.Bundle.SourceMap = file.Contents
			continue
		}
		built.Bundle.Modules = append(built.Bundle.Modules, bundle.Module{Name: mainModule, Kind: bundle.ModuleJS, Body: file.Contents})
	}
	var meta metafile
	if err := json.Unmarshal([]byte(result.Metafile), &meta); err != nil {
		return fmt.Errorf("project: what esbuild says of its inputs: %w", err)
	}
	for name := range meta.Inputs {
		if !strings.Contains(name, ":") { // not of a plugin
			built.Files = append(built.Files, filepath.Join(p.dir, filepath.FromSlash(name)))
		}
	}
	slices.SortFunc(built.Bundle.Modules, func(a, b bundle.Module) int { return strings.Compare(a.Name, b.Name) })
	return meta.checkBuffer()
}

// metafile is esbuild's report of the files that a build has read and written.
type metafile struct {
	Inputs  map[string]json.RawMessage
	Outputs map[string]struct {
		Inputs map[string]struct{ BytesInOutput int }
	}
}

// checkBuffer returns an error if the output uses the global Buffer without its polyfill.
func (m *metafile) checkBuffer() error {
	if m.Outputs[mainModule].Inputs[missing+":"+bufferPlaceholder].BytesInOutput == 0 {
		return nil
	}
	return buildError([]api.Message{polyfillNotInstalled("The global Buffer", "buffer")})
}

func (p *Project) buildOptions(imports *imports) api.BuildOptions {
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
		// Packages have entries for hosts of this kind; what is made for browsers comes next.
		Conditions: []string{"workerd", "worker", "browser"}, MainFields: []string{"browser", "module", "main"},
		Sourcemap: api.SourceMapExternal, SourcesContent: api.SourcesContentInclude,
		KeepNames: s.KeepNames == nil || *s.KeepNames,
		Define:    define, Alias: s.Alias, Tsconfig: s.TSConfig, JSXFactory: s.JSXFactory, JSXFragment: s.JSXFragment,
		MinifySyntax: s.Minify, MinifyWhitespace: s.Minify, MinifyIdentifiers: s.Minify,
		Loader:  map[string]api.Loader{".js": api.LoaderJSX, ".mjs": api.LoaderJSX, ".cjs": api.LoaderJSX},
		Plugins: []api.Plugin{imports.plugin()},
	}
}

func buildError(messages []api.Message) error {
	if len(messages) == 0 {
		return nil
	}
	return &BuildError{Text: strings.Join(texts(messages, api.ErrorMessage), "\n")}
}

func texts(messages []api.Message, kind api.MessageKind) []string {
	lines := api.FormatMessages(messages, api.FormatMessagesOptions{Kind: kind, TerminalWidth: 120})
	for i, line := range lines {
		lines[i] = strings.TrimSpace(line)
	}
	return lines
}

// errNoMain is for projects whose sources are not bundled.
var errNoMain = errors.New("the main module is no JavaScript: with no_bundle it is taken as it is")
