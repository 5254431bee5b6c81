package project

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// collectModules implements no_bundle. It adds the main module and the other modules under the base
// directory without transforming them.
func (p *Project) collectModules(built *Built) error {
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
		if err != nil {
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

func (p *Project) addModule(built *Built, base, name string, kind bundle.ModuleKind) error {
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
