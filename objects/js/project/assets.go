package project

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// collectAssets adds the static files to the bundle.
func (p *Project) collectAssets(built *BuildResult) error {
	s := p.settings.Assets
	if s == nil {
		return nil
	}
	a := &bundle.Assets{
		Binding: s.Binding, HTML: cmp.Or(s.HTML, bundle.HTMLAutoSlash), NotFound: cmp.Or(s.NotFound, bundle.NotFoundNone),
		WorkerFirst: s.WorkerFirst, Files: []bundle.AssetFile{},
	}
	built.Bundle.Assets = a
	if s.Directory == "" {
		built.Warnings = append(built.Warnings,
			"assets.directory is not set, so no static files are served; if a build tool generates them, run that tool first")
		return nil
	}
	root := filepath.Join(p.dir, filepath.FromSlash(s.Directory))
	if _, err := os.Stat(root); errors.Is(err, os.ErrNotExist) && p.options.Development {
		built.Warnings = append(built.Warnings,
			"assets.directory "+s.Directory+" does not exist, so no static files are served; if a build tool generates them, run that tool")
		built.Files = append(built.Files, root)
		return nil
	}
	return p.addAssets(built, root)
}

func (p *Project) addAssets(built *BuildResult, root string) error {
	ignored, err := readIgnored(root)
	if err != nil {
		return err
	}
	size := 0
	return filepath.WalkDir(root, func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return fmt.Errorf("assets.directory: %w", err)
		}
		name, err := filepath.Rel(root, file)
		if err != nil {
			return err
		}
		name = filepath.ToSlash(name)
		switch {
		case name != "." && ignored.match(name):
			if entry.IsDir() {
				return filepath.SkipDir
			}
			return nil
		case entry.IsDir():
			return nil
		case name == "_headers" || name == "_redirects":
			built.Warnings = append(built.Warnings, filepath.Join(p.settings.Assets.Directory, name)+" has no effect here")
			return nil
		}
		body, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if size += len(body); size > bundle.MaxBytes {
			return fmt.Errorf("assets.directory: more than %d MiB: serve large files from a reverse proxy: %w",
				bundle.MaxBytes>>20, bundle.ErrTooLarge)
		}
		built.Files = append(built.Files, file)
		built.Bundle.Assets.Files = append(built.Bundle.Assets.Files, bundle.AssetFile{Path: "/" + name, Type: contentType(name), Body: body})
		return nil
	})
}

// ignorePatterns are patterns in .gitignore syntax, without negation.
type ignorePatterns []string

// readIgnored returns the default patterns and those in the .assetsignore file of root.
func readIgnored(root string) (ignorePatterns, error) {
	all := ignorePatterns{".assetsignore", "node_modules", ".git", ".DS_Store", ".wrangler", ".holdfast", ".dev.vars"}
	text, err := os.ReadFile(filepath.Join(root, ".assetsignore"))
	if errors.Is(err, os.ErrNotExist) {
		return all, nil
	}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			all = append(all, strings.TrimSuffix(line, "/"))
		}
	}
	return all, err
}

func (all ignorePatterns) match(name string) bool {
	return slices.ContainsFunc(all, func(pattern string) bool {
		if !strings.Contains(pattern, "/") {
			return doublestar.MatchUnvalidated(pattern, path.Base(name))
		}
		return doublestar.MatchUnvalidated(strings.TrimPrefix(pattern, "/"), name)
	})
}

// contentType returns a file's media type. It avoids package mime, whose results vary between
// machines.
func contentType(name string) string {
	types := map[string]string{
		".avif": "image/avif", ".css": "text/css; charset=utf-8", ".csv": "text/csv; charset=utf-8", ".gif": "image/gif",
		".htm": "text/html; charset=utf-8", ".html": "text/html; charset=utf-8", ".ico": "image/vnd.microsoft.icon",
		".jpeg": "image/jpeg", ".jpg": "image/jpeg", ".js": "text/javascript; charset=utf-8", ".json": "application/json",
		".map": "application/json", ".md": "text/markdown; charset=utf-8", ".mjs": "text/javascript; charset=utf-8", ".mp3": "audio/mpeg",
		".mp4": "video/mp4", ".ogg": "audio/ogg", ".otf": "font/otf", ".pdf": "application/pdf", ".png": "image/png",
		".svg": "image/svg+xml", ".ttf": "font/ttf", ".txt": "text/plain; charset=utf-8", ".wasm": "application/wasm", ".wav": "audio/wav",
		".webm": "video/webm", ".webmanifest": "application/manifest+json", ".webp": "image/webp", ".woff": "font/woff",
		".woff2": "font/woff2", ".xml": "text/xml; charset=utf-8",
	}
	return cmp.Or(types[strings.ToLower(path.Ext(name))], "application/octet-stream")
}
