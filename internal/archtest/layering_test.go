package archtest

import (
	"errors"
	"fmt"
	"go/build"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	module     = "github.com/holdfast-dev/holdfast"
	moduleRoot = "../.."
)

// A rule restricts the dependencies of non-test code. Each field is a space-separated list of
// patterns. A pattern matches a package and its subdirectories. A pattern that ends in "$" matches
// only the package itself. This module's packages are written relative to its root, which is ".".
type rule struct {
	packages string
	except   string
	// only lists the other packages of this module that the matched packages may depend on.
	only string
	// never lists packages that must not be imported, directly or through our own packages.
	never string
}

const nothing = "-"

// leaves are the packages that every layer may use. They depend on nothing else in this module.
const leaves = "internal/draft internal/field internal/retry internal/peerrpc"

// gameCommands are the programs of the game template. Nothing imports them.
const gameCommands = "objects/demos/arena$ objects/demos/arena/chaos"

var rules = []rule{
	{packages: leaves, only: nothing},

	// The top-level layers, from the bottom up.
	{packages: "placement", only: nothing, never: "net os time math/rand log"},
	{packages: "actor", only: "placement", never: "github.com/hashicorp github.com/gorilla"},
	{packages: "cluster", except: "cluster/clustertest cluster/clustersim", only: "placement"},
	{packages: "transport", only: "actor placement", never: "github.com/hashicorp"},
	{packages: "objects", except: gameCommands, only: "actor placement"},
	{packages: ". internal", never: "cmd github.com/spf13"},
	{packages: "docs", except: "docs/examples/auction docs/examples/accounts", only: "actor placement"},

	// The root and cmd packages must not pull in the built-in classes or the JavaScript engine. A
	// program that wants those imports them itself.
	{packages: ". cmd$", never: "objects"},
	{packages: "cmd/chaos", never: "objects/js github.com/evanw"},

	// Only the commands choose an OpenTelemetry SDK. A program that embeds a node brings its own.
	{packages: ".$ actor cluster transport objects", except: gameCommands, never: "go.opentelemetry.io/otel/sdk go.opentelemetry.io/otel$"},

	// Black-box checks do not depend on the code that they check.
	{packages: "objects/suite cmd/internal/history", only: nothing},
	{packages: "cmd/holdfast-load", only: "actor placement cmd/chaos cmd/internal internal/wallets internal/feeds " +
		"transport/client transport/internal/envelope"},

	// Within a layer, the compiler's ban on import cycles enforces most of the order. These rules
	// cover the rest.
	{packages: "actor$", only: "actor/requestmeta"},
	{packages: "actor/tracing", only: "actor$ actor/requestmeta"},
	{packages: "actor/record", only: "actor$ actor/requestmeta"},
	{packages: "actor/store actor/callorder actor/idempotency actor/internal/outbox", only: "actor$ actor/requestmeta actor/record placement"},
	{packages: "cluster/internal", except: "cluster/internal/control", never: "cluster/group"},
	{packages: "transport/reload", only: nothing},
	{packages: "transport/problem transport/admission", only: "actor placement"},
	{packages: "transport/admin transport/link", only: "actor placement transport/problem transport/internal transport/reload"},
	{packages: "transport/auth", only: "actor placement transport/problem transport/reload transport/internal/urlpath"},
	{packages: "transport/gateway transport/relay", only: "actor placement transport/problem transport/internal transport/link transport/reload"},
	{packages: "transport/client", only: "actor$ actor/requestmeta transport/internal/envelope"},
	{packages: "objects/js", only: "actor placement"},
	{packages: "objects/js/bundle objects/js/outbound objects/js/internal/engine objects/js/internal/webcrypto", only: nothing},
	{packages: "objects/js/project objects/js/internal/assets", only: "objects/js/bundle"},
	{packages: "objects/js/internal/web", only: "objects/js/internal"},
}

func matches(pkg, patterns string) bool {
	return slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool {
		return pkg == strings.TrimSuffix(pattern, "$") || strings.HasPrefix(pkg, pattern+"/")
	})
}

// An importGraph holds the module's packages by directory.
type importGraph map[string]*build.Package

func loadGraph(t *testing.T) importGraph {
	t.Helper()
	graph := importGraph{}
	err := fs.WalkDir(os.DirFS(moduleRoot), ".", func(dir string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		if dir != "." && ignored(dir) {
			return fs.SkipDir
		}
		pkg, err := build.ImportDir(filepath.Join(moduleRoot, dir), 0)
		if _, empty := errors.AsType[*build.NoGoError](err); empty {
			return nil
		}
		graph[dir] = pkg
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return graph
}

// ignored reports whether dir holds a separate module, test data or generated files.
func ignored(dir string) bool {
	_, err := os.Stat(filepath.Join(moduleRoot, dir, "go.mod"))
	return err == nil || path.Base(dir) == "testdata" || generated(dir)
}

// generated reports whether dir holds the output or the data of a tool.
func generated(dir string) bool {
	name := path.Base(dir)
	return name[0] == '.' || strings.HasPrefix(dir, "holdfast-") || matches(name, "node_modules bin chaos-report")
}

// collect adds to deps everything that pkg imports directly or through our own packages.
func (g importGraph) collect(pkg string, deps map[string]bool) {
	for _, dep := range g[pkg].Imports {
		if rest, ours := strings.CutPrefix(dep, module); ours {
			dep = path.Join(".", rest)
		}
		if !deps[dep] {
			deps[dep] = true
			if g[dep] != nil {
				g.collect(dep, deps)
			}
		}
	}
}

func (g importGraph) violations() (found []string) {
	for _, r := range rules {
		for pattern := range strings.FieldsSeq(r.packages) {
			used := false
			for pkg := range g {
				if !matches(pkg, pattern) || matches(pkg, r.except) {
					continue
				}
				used = true
				deps := map[string]bool{}
				g.collect(pkg, deps)
				for dep := range deps {
					if matches(dep, r.never) || r.only != "" && g[dep] != nil && !matches(dep, pattern+" "+leaves+" "+r.only) {
						found = append(found, fmt.Sprintf("%s must not depend on %s", pkg, dep))
					}
				}
			}
			if !used {
				found = append(found, fmt.Sprintf("the rule for %s matches no package", pattern))
			}
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

func TestLayering(t *testing.T) {
	for _, violation := range loadGraph(t).violations() {
		t.Error(violation)
	}
}

func TestLayeringDetectsViolations(t *testing.T) {
	graph := loadGraph(t)
	for _, tc := range []struct{ pkg, newImport, want string }{
		{"placement", module + "/actor", "actor"},
		{"placement", "math/rand/v2", "math/rand/v2"},
		{"actor", module + "/cluster", "github.com/hashicorp/raft"}, // indirect
		{"cluster", module, "."},
		{"cluster/internal/gossip", module + "/cluster/group", "cluster/group"},
		{"transport", module + "/cluster", "cluster"},
		{"transport/relay", module + "/transport/gateway", "transport/gateway"},
		{"objects", module + "/transport", "transport"},
		{"objects/suite", module + "/actor", "actor"},
		{"cmd/holdfast-load", module + "/objects", "objects"},
		{"cmd", module + "/objects/js", "objects/js"},
		{".", "github.com/spf13/cobra", "github.com/spf13/cobra"},
	} {
		original := graph[tc.pkg]
		graph[tc.pkg] = &build.Package{Imports: []string{tc.newImport}}
		if want := tc.pkg + " must not depend on " + tc.want; !slices.Contains(graph.violations(), want) {
			t.Errorf("importing %s does not report %q", tc.newImport, want)
		}
		graph[tc.pkg] = original
	}
}

func TestPackageDocs(t *testing.T) {
	for dir, pkg := range loadGraph(t) {
		want := "Package " + pkg.Name + " "
		if pkg.IsCommand() {
			want = "Command " + path.Base(dir) + " "
		}
		if !strings.HasPrefix(pkg.Doc, want) {
			t.Errorf("doc of %s = %q, want prefix %q", dir, pkg.Doc, want)
		}
	}
}

// This test fails when a top-level directory is added, as a reminder to give it a layering rule.
func TestTopLevelDirectories(t *testing.T) {
	const want = "actor cluster cmd deploy docs helm internal objects placement transport"
	entries, err := os.ReadDir(moduleRoot)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if entry.IsDir() && !ignored(entry.Name()) && !matches(entry.Name(), want) {
			t.Errorf("top-level directory %s is not one of: %s", entry.Name(), want)
		}
	}
}
