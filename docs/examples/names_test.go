package examples

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	inline = regexp.MustCompile("`[^`\n]+`")
	// name matches identifiers such as State.Outside, actor.Get and ErrKey.
	name = regexp.MustCompile(`\b(?:actor|holdfast|cmd|actortest|clustertest)\.[A-Z]\w*|\b[A-Z]\w*\.[A-Z]\w*|\bErr[A-Z]\w*`)
)

// The identifiers that the guides mention exist.
func TestNamesInPages(t *testing.T) {
	known := make(map[string]bool)
	folders := []string{"../..", "../../actor", "../../cmd", "../../actor/actortest", "../../cluster/clustertest", "auctionhouse"}
	for _, folder := range folders {
		declared(t, folder, known)
	}
	seen := 0
	for _, page := range []string{"../guides/classes.md", "../guides/channels.md", "../guides/cloudflare.md", "../reference/limits.md"} {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, code := range inline.FindAllString(string(text), -1) {
			for _, n := range name.FindAllString(code, -1) {
				seen++
				if !known[n] {
					t.Errorf("%s names %s, which does not exist", page, n)
				}
			}
		}
	}
	if seen < 50 {
		t.Errorf("found only %d names: the pattern no longer matches the pages", seen)
	}
}

// declared adds a package's identifiers to known, as Name, package.Name and Type.Member.
func declared(t *testing.T, folder string, known map[string]bool) {
	t.Helper()
	files, err := filepath.Glob(folder + "/*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range namesOf(parsed) {
			known[name], known[parsed.Name.Name+"."+name] = true, true
		}
	}
}

func namesOf(file *ast.File) (names []string) {
	for _, declaration := range file.Decls {
		switch d := declaration.(type) {
		case *ast.FuncDecl:
			if d.Recv == nil {
				names = append(names, d.Name.Name)
			} else {
				names = append(names, typeName(d.Recv.List[0].Type)+"."+d.Name.Name)
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				names = append(names, namesOfSpec(spec)...)
			}
		}
	}
	return names
}

func namesOfSpec(spec ast.Spec) (names []string) {
	switch s := spec.(type) {
	case *ast.ValueSpec:
		for _, n := range s.Names {
			names = append(names, n.Name)
		}
	case *ast.TypeSpec:
		names = append(names, s.Name.Name)
		var members []*ast.Field
		switch t := s.Type.(type) {
		case *ast.StructType:
			members = t.Fields.List
		case *ast.InterfaceType:
			members = t.Methods.List
		}
		for _, member := range members {
			for _, n := range member.Names {
				names = append(names, s.Name.Name+"."+n.Name)
			}
		}
	}
	return names
}

func typeName(receiver ast.Expr) string {
	switch r := receiver.(type) {
	case *ast.StarExpr:
		return typeName(r.X)
	case *ast.IndexExpr:
		return typeName(r.X)
	case *ast.Ident:
		return r.Name
	}
	return ""
}
