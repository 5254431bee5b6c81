package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// docs/reference/formats.md must list every format version constant with its value.
func TestFormatsAreListed(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/formats.md")
	if err != nil {
		t.Fatal(err)
	}
	listed := make(map[string]string)
	for _, row := range regexp.MustCompile("(?m)^\\|.*\\| ([0-9]+) \\| `([a-z/]+\\.\\w+)` \\|$").FindAllStringSubmatch(string(page), -1) {
		listed[row[2]] = row[1]
	}
	found := versions(t)
	if len(found) < 10 {
		t.Fatalf("found %d format versions in the code, want at least 10", len(found))
	}
	for name, version := range found {
		if listed[name] != version {
			t.Errorf("docs/reference/formats.md has version %q for %s, want %s", listed[name], name, version)
		}
	}
	for name := range listed {
		if found[name] == "" {
			t.Errorf("docs/reference/formats.md lists %s, which the code does not have", name)
		}
	}
}

// versions returns the values of the format version constants by package.name.
func versions(t *testing.T) map[string]string {
	t.Helper()
	found := make(map[string]string)
	name := regexp.MustCompile(`[vV]ersion[0-9]*$`)
	for _, folder := range []string{"actor", "cluster", "transport", "objects/js", "internal"} {
		err := filepath.WalkDir("../../"+folder, func(path string, _ os.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			dir := strings.TrimPrefix(filepath.ToSlash(filepath.Dir(path)), "../../")
			for _, d := range file.Decls {
				group, ok := d.(*ast.GenDecl)
				if !ok || group.Tok != token.CONST {
					continue
				}
				for _, s := range group.Specs {
					spec, ok := s.(*ast.ValueSpec)
					if !ok || len(spec.Values) != 1 || spec.Type != nil || !name.MatchString(spec.Names[0].Name) {
						continue
					}
					if value, ok := spec.Values[0].(*ast.BasicLit); ok {
						found[fmt.Sprintf("%s.%s", dir, spec.Names[0].Name)] = strings.Trim(value.Value, `"`)
					}
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return found
}
