package archtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// stable lists the packages that users import; see ARCHITECTURE.md.
const stable = ".$ actor$ actor/sqlite$ actor/actortest$ cluster/clustertest$ transport/client$ objects$ cmd$ cmd/javascript$ " +
	"cmd/chaos$ cmd/chaos/workload$"

// exposable lists the other modules whose types a stable package may expose. Users hand us their own
// values of those types, so a major version of one is a major version of Holdfast.
const exposable = "github.com/prometheus/client_golang/prometheus$ go.opentelemetry.io/otel/trace$ github.com/spf13 " +
	"github.com/anishathalye/porcupine$"

// exposedTypes returns the types of unstable packages that the exported declarations of a file mention.
func exposedTypes(file *ast.File) (found []string) {
	unstable := make(map[string]bool) // by the name in the file
	for _, spec := range file.Imports {
		imported := strings.Trim(spec.Path.Value, `"`)
		name := path.Base(regexp.MustCompile(`/v\d+$`).ReplaceAllString(imported, ""))
		if spec.Name != nil {
			name = spec.Name.Name
		}
		rest, ours := strings.CutPrefix(imported, module)
		standard := !strings.Contains(strings.Split(imported, "/")[0], ".")
		unstable[name] = !standard && !matches(imported, exposable) && (!ours || !matches(path.Join(".", rest), stable))
	}
	ast.FileExports(file)
	var visit func(n ast.Node) bool
	visit = func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Recv == nil || exportedReceiver(n.Recv.List[0].Type) {
				ast.Inspect(n.Type, visit)
			}
			return false
		case *ast.ValueSpec:
			if n.Type != nil {
				ast.Inspect(n.Type, visit)
			}
			return false
		case *ast.SelectorExpr:
			if pkg, ok := n.X.(*ast.Ident); ok && unstable[pkg.Name] {
				found = append(found, pkg.Name+"."+n.Sel.Name)
			}
		}
		return true
	}
	ast.Inspect(file, visit)
	return found
}

func exportedReceiver(receiver ast.Expr) (exported bool) {
	for n := range ast.Preorder(receiver) {
		if name, ok := n.(*ast.Ident); ok {
			return name.IsExported()
		}
	}
	return false
}

func parse(t *testing.T, name string, source any) *ast.File {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// A change to an unstable package or a dependency must not be able to break a user's program.
func TestStablePackagesExposeOnlyStableTypes(t *testing.T) {
	// Node and Key are defined as these structs so that Holdfast's own packages can convert them. A defined
	// type inherits no methods, and the structs export no field.
	opaque := map[string]string{"holdfast.go": "node.Node", "key.go": "link.Credentials"}
	graph := loadGraph(t)
	for dir, pkg := range graph {
		if !matches(dir, stable) {
			continue
		}
		for _, name := range pkg.GoFiles {
			name = path.Join(dir, name)
			if found := strings.Join(exposedTypes(parse(t, filepath.Join(moduleRoot, name), nil)), " "); found != opaque[name] {
				t.Errorf("%s exposes %q, want %q", name, found, opaque[name])
			}
		}
	}
	for dir, name := range map[string]string{"internal/node": "Node", "transport/link": "Credentials"} {
		for _, source := range graph[dir].GoFiles {
			file := parse(t, filepath.Join(moduleRoot, dir, source), nil)
			ast.FileExports(file)
			for n := range ast.Preorder(file) {
				if spec, ok := n.(*ast.TypeSpec); ok && spec.Name.Name == name && spec.Type.(*ast.StructType).Fields.NumFields() > 0 {
					t.Errorf("%s.%s has exported fields", dir, name)
				}
			}
		}
	}
}

func TestExposedTypesAreFound(t *testing.T) {
	file := parse(t, "a.go", fmt.Sprintf(`package a
		import ("io"; "%[1]s/actor"; "%[1]s/actor/host"; "github.com/cockroachdb/pebble/v2"; list "github.com/hashicorp/memberlist")
		type Alias = host.Alias
		type S struct { host.Embedded; Field *pebble.Field; hidden host.Hidden; Fine io.Reader }
		type private struct{}
		func (*S) Method(func(list.Parameter)) (actor.ID, []host.Result) { var _ host.Local }
		func (private) Method(host.Hidden) {}
		var V host.Variable = host.Value`, module))
	want := []string{"host.Alias", "host.Embedded", "pebble.Field", "list.Parameter", "host.Result", "host.Variable"}
	if got := exposedTypes(file); !slices.Equal(got, want) {
		t.Errorf("exposedTypes = %q, want %q", got, want)
	}
}

// A package that only one top-level folder uses belongs in that folder's internal directory.
func TestPackagesAreAsInternalAsPossible(t *testing.T) {
	// cmd/chaos/load needs the internal packages of cmd/chaos, and transport/client/js is also an npm package.
	const exempt = "docs helm cmd/chaos/load transport/client/js"
	graph := loadGraph(t)
	top := func(dir string) string { return strings.Split(dir, "/")[0] }
	users := make(map[string][]string)
	for dir, pkg := range graph {
		for _, imported := range slices.Concat(pkg.Imports, pkg.TestImports, pkg.XTestImports) {
			if used, ours := strings.CutPrefix(imported, module+"/"); ours && used != dir && !slices.Contains(users[used], top(dir)) {
				users[used] = append(users[used], top(dir))
			}
		}
	}
	for dir, folders := range users {
		hidden := strings.Contains("/"+dir, "/internal/")
		switch {
		case len(folders) > 1 || matches(dir, stable+" "+exempt):
		case top(dir) == "internal" && folders[0] != "internal" && folders[0] != ".", !hidden && folders[0] == top(dir):
			t.Errorf("only %s uses %s: move it to %[1]s/internal", folders[0], dir)
		}
	}
}
