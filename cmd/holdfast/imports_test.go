package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/holdfast-dev/holdfast"

// importRule says what the packages below a folder must not depend on.
type importRule struct {
	folder    string
	but       string   // and all below it is exempt; "": none
	forbidden []string // and all below them, not even through other packages
	allowed   []string // our own folders that are exempt from forbidden
	direct    []string // exactly these must not be imported; fmt alone brings os along
	reason    string
}

func importRules() []importRule {
	return []importRule{
		{folder: "placement", forbidden: []string{module}, reason: "placement imports nothing of ours"},
		{folder: "placement", direct: []string{"net", "os", "time", "math/rand", "math/rand/v2", "log/slog"}, reason: "placement is pure"},
		{folder: "actor", forbidden: []string{module}, allowed: []string{"actor"}, reason: "actor imports nothing of ours"},
		{folder: "actor", forbidden: []string{"github.com/hashicorp", "github.com/gorilla"}, reason: "actor knows no network and no Raft"},
		{folder: "actor/record", forbidden: []string{module}, allowed: []string{"actor/record"}, reason: "record is below all of actor"},
		{
			folder: "actor/store", forbidden: []string{module}, allowed: []string{"actor/store", "actor/record"},
			reason: "the state database knows no runtime",
		},
		{
			folder: "actor/internal/outbox", forbidden: []string{module}, allowed: []string{"actor/internal/outbox", "actor/record"},
			reason: "an outbox is bookkeeping",
		},
		{
			folder: "actor/internal/writebuffer", forbidden: []string{module},
			allowed: []string{
				"actor/internal/writebuffer", "actor/record", "actor/store", "actor/internal/outbox", "actor/membudget", "actor/idempotency", "actor/events",
			}, reason: "what is pending runs nothing",
		},
		{folder: "actor/callorder", forbidden: []string{module}, allowed: []string{"actor/callorder", "actor/record"}, reason: "turns know no objects"},
		{
			folder: "actor/idempotency", forbidden: []string{module}, allowed: []string{"actor/idempotency", "actor/record"},
			reason: "the rules for request keys run nothing",
		},
		{folder: "objects", forbidden: []string{module}, allowed: []string{"actor", "objects"}, reason: "a class sees only actor"},
		{folder: "objects/suite", forbidden: []string{module}, reason: "the suite is a black box"},
		{
			folder: "objects/js", but: "objects/js/project", forbidden: []string{module},
			allowed: []string{"actor", "objects/js"}, reason: "classes in JavaScript see only actor, and none in Go",
		},
		{
			folder: "objects/js/bundle", forbidden: []string{module}, allowed: []string{"objects/js/bundle"},
			reason: "a bundle is a form",
		},
		{
			folder: "objects/js/deployment", forbidden: []string{module}, allowed: []string{"actor", "objects/js/bundle", "objects/js/deployment"},
			reason: "what is deployed is kept without running it",
		},
		{
			folder: "objects/js/internal/assets", forbidden: []string{module}, allowed: []string{"objects/js/internal/assets", "objects/js/bundle"},
			reason: "static files know no JavaScript",
		},
		{
			folder: "objects/js/project", forbidden: []string{module}, allowed: []string{"objects/js/bundle", "objects/js/project"},
			reason: "a project is built without a node",
		},
		{folder: "cmd/chaos", forbidden: []string{"modernc.org", "github.com/evanw"}, reason: "only cmd/script brings JavaScript into a program"},
		{
			folder: "objects/js/internal/engine", forbidden: []string{module}, allowed: []string{"objects/js/internal/engine"},
			reason: "the engine runs JavaScript and knows no objects",
		},
		{
			folder: "objects/js/internal/web", forbidden: []string{module},
			allowed: []string{"objects/js/internal/web", "objects/js/internal/webcrypto", "objects/js/internal/engine"}, reason: "the web API knows no objects",
		},
		{folder: "objects/js/internal/webcrypto", forbidden: []string{module}, reason: "keys and ciphers know no JavaScript"},
		{folder: "objects/js/outbound", forbidden: []string{module}, reason: "the way out knows no JavaScript"},
		{folder: "internal/history", forbidden: []string{module}, allowed: []string{"internal/history"}, reason: "a history is what clients saw"},
		{
			folder: "cmd/holdfast-load", forbidden: []string{module}, reason: "the load is a client, and runs no node",
			allowed: []string{"actor", "placement", "internal/history", "cmd/chaos", "cmd/internal"},
		},
		{folder: "docs", but: "docs/examples/auction", forbidden: []string{module}, allowed: []string{"actor"}, reason: "an example is a class"},
		{
			folder: "cluster", but: "cluster/clustertest", forbidden: []string{module}, allowed: []string{"placement", "cluster"},
			reason: "cluster replicates opaque commands",
		},
		{
			folder: "transport", forbidden: []string{module}, allowed: []string{"actor", "placement", "transport"},
			reason: "transport knows the wire and no class",
		},
		{folder: "transport", forbidden: []string{"github.com/hashicorp"}, reason: "Raft stays in cluster"},
		{
			folder: "transport/problem", forbidden: []string{module},
			allowed: []string{"actor", "transport/problem"}, reason: "the table of errors is below all of transport",
		},
		{
			folder: "transport/internal/connlimit", forbidden: []string{module},
			allowed: []string{"actor", "transport/internal/connlimit", "transport/problem"}, reason: "guard counts and knows no protocol",
		},
		{
			folder: "transport/internal/httpcall", forbidden: []string{module},
			allowed: []string{"actor", "transport/internal/httpcall", "transport/internal/connlimit", "transport/problem"}, reason: "a call knows no server",
		},
		{
			folder: "transport/link", forbidden: []string{module},
			allowed: []string{"actor", "transport/link", "transport/internal/connlimit", "transport/problem"}, reason: "a link knows nothing of what it carries",
		},
		{
			folder: "transport/admin", forbidden: []string{module},
			allowed: []string{"actor", "transport/admin", "transport/internal/connlimit", "transport/problem"},
			reason:  "the operators' address does what it is given",
		},
		{
			folder: "transport/gateway", forbidden: []string{module},
			allowed: []string{
				"actor", "transport/gateway", "transport/link", "transport/internal/httpcall", "transport/internal/connlimit",
				"transport/problem",
			}, reason: "a gateway does not know where objects are",
		},
		{
			folder: "transport/relay", forbidden: []string{module},
			allowed: []string{"actor", "transport/relay", "transport/link", "transport/internal/connlimit", "transport/problem"},
			reason:  "a relay sees gateways and owners, not clients",
		},
	}
}

// listedPackage is what `go list -json` says of a package.
type listedPackage struct {
	ImportPath string
	Dir        string
	Doc        string
	Name       string
	Imports    []string
	Deps       []string
}

func listPackages(t *testing.T) []listedPackage {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-json=ImportPath,Dir,Doc,Name,Imports,Deps", module+"/...")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, &stderr)
	}
	var packages []listedPackage
	decoder := json.NewDecoder(bytes.NewReader(out))
	for {
		var p listedPackage
		if err := decoder.Decode(&p); errors.Is(err, io.EOF) {
			return packages
		} else if err != nil {
			t.Fatalf("go list: %v", err)
		}
		packages = append(packages, p)
	}
}

// checkImports returns each dependency that breaks a rule.
func checkImports(packages []listedPackage, rules []importRule) error {
	var errs []error
	for _, rule := range rules {
		for _, p := range packages {
			if !below(p.ImportPath, module+"/"+rule.folder) || rule.but != "" && below(p.ImportPath, module+"/"+rule.but) {
				continue
			}
			for _, dependency := range p.Deps {
				if rule.forbids(dependency) {
					errs = append(errs, fmt.Errorf("%s depends on %s: %s", p.ImportPath, dependency, rule.reason))
				}
			}
			for _, imported := range p.Imports {
				if slices.Contains(rule.direct, imported) {
					errs = append(errs, fmt.Errorf("%s imports %s: %s", p.ImportPath, imported, rule.reason))
				}
			}
		}
	}
	for _, p := range packages {
		for _, dependency := range p.Deps {
			library := below(dependency, module+"/cmd/internal") || below(dependency, module+"/cmd/chaos") || below(dependency, module+"/cmd/script")
			if strings.HasPrefix(dependency, module+"/cmd/") && !library {
				errs = append(errs, fmt.Errorf("%s depends on %s: nothing imports a command", p.ImportPath, dependency))
			}
		}
	}
	return errors.Join(errs...)
}

// A program that embeds a node gets no command-line library with it.
func TestLibraryHasNoCommandLine(t *testing.T) {
	for _, p := range listPackages(t) {
		if p.ImportPath != module {
			continue
		}
		for _, dependency := range p.Deps {
			if strings.HasPrefix(dependency, "github.com/spf13/") || below(dependency, module+"/cmd") || below(dependency, module+"/objects") {
				t.Errorf("%s depends on %s", p.ImportPath, dependency)
			}
		}
	}
}

func (r importRule) forbids(dependency string) bool {
	in := func(prefix string) bool { return below(dependency, prefix) }
	exempt := func(folder string) bool { return below(dependency, module+"/"+folder) }
	return slices.ContainsFunc(r.forbidden, in) && !slices.ContainsFunc(r.allowed, exempt)
}

// hallFloors returns the packages of actor, cluster and transport, by hall and from the ground up:
// each may import what is on lower floors of its hall, and nothing else there.
func hallFloors() map[string][][]string {
	return map[string][][]string{
		"actor": {
			{"actor/record", "actor/membudget", "actor/fault"},
			{"actor/compute", "actor/events", "actor/idempotency", "actor/internal/outbox", "actor/store", "actor/callorder"},
			{"actor/internal/writebuffer"},
			{"actor"},
			{"actor/actortest", "actor/sqlite"},
		},
		"cluster": {
			{"cluster/internal/codec", "cluster/internal/disk", "cluster/fault", "cluster/internal/replica", "cluster/internal/spec"},
			{"cluster/internal/datadir", "cluster/internal/raftlib", "cluster/internal/wire"},
			{"cluster/gossip", "cluster/raftlog", "cluster/raftnet", "cluster/internal/spool", "cluster/internal/table"},
			{"cluster/group"},
			{"cluster/control"},
			{"cluster"},
			{"cluster/clustertest"},
		},
		"transport": {
			{"transport/problem"},
			{"transport/internal/connlimit"},
			{"transport/admin", "transport/internal/httpcall", "transport/link"},
			{"transport/internal/wire"},
			{"transport/gateway", "transport/peers", "transport/relay"},
			{"transport/forward", "transport/inspect"},
			{"transport"},
		},
	}
}

// checkFloors returns each import within a hall that does not lead down, and each package
// that has no floor. What only tests import has none.
func checkFloors(packages []listedPackage, halls map[string][][]string) error {
	var errs []error
	for hall, floors := range halls {
		level := make(map[string]int)
		for i, floor := range floors {
			for _, folder := range floor {
				level[module+"/"+folder] = i + 1
			}
		}
		for _, p := range packages {
			if !below(p.ImportPath, module+"/"+hall) || strings.Contains(p.ImportPath, "/internal/") {
				continue
			}
			if level[p.ImportPath] == 0 {
				errs = append(errs, fmt.Errorf("%s has no floor in %s: say where it belongs", p.ImportPath, hall))
			}
			for _, imported := range p.Imports {
				if below(imported, module+"/"+hall) && level[imported] >= level[p.ImportPath] {
					errs = append(errs, fmt.Errorf("%s imports %s, which is not below it", p.ImportPath, imported))
				}
			}
		}
	}
	return errors.Join(errs...)
}

func TestHallFloors(t *testing.T) {
	if err := checkFloors(listPackages(t), hallFloors()); err != nil {
		t.Error(err)
	}
}

func TestHallFloorsCatch(t *testing.T) {
	for _, broken := range []listedPackage{
		{ImportPath: module + "/cluster/group", Imports: []string{module + "/cluster"}},
		{ImportPath: module + "/cluster/group", Imports: []string{module + "/cluster/control"}},
		{ImportPath: module + "/transport/relay", Imports: []string{module + "/transport/gateway"}},
		{ImportPath: module + "/actor/attic"},
	} {
		if err := checkFloors([]listedPackage{broken}, hallFloors()); err == nil {
			t.Errorf("checkFloors(%s with %v) = nil, want an error", broken.ImportPath, broken.Imports)
		}
	}
}

func below(path, folder string) bool {
	return path == folder || strings.HasPrefix(path, folder+"/")
}

func TestImportDiagram(t *testing.T) {
	if err := checkImports(listPackages(t), importRules()); err != nil {
		t.Error(err)
	}
}

// The check must see what it forbids.
func TestImportDiagramCatches(t *testing.T) {
	for _, broken := range []listedPackage{
		{ImportPath: module + "/placement", Deps: []string{"fmt", module + "/actor"}},
		{ImportPath: module + "/placement", Imports: []string{"math/rand"}},
		{ImportPath: module + "/actor", Deps: []string{module + "/cluster"}},
		{ImportPath: module + "/actor", Deps: []string{"github.com/hashicorp/raft"}},
		{ImportPath: module + "/objects", Deps: []string{module + "/actor", module + "/transport"}},
		{ImportPath: module + "/objects/suite", Deps: []string{module + "/actor"}},
		{ImportPath: module + "/internal/history", Deps: []string{module + "/actor"}},
		{ImportPath: module + "/cmd/holdfast-load", Deps: []string{module + "/internal/history", module + "/objects"}},
		{ImportPath: module + "/cluster", Deps: []string{module + "/placement", module + "/actor"}},
		{ImportPath: module + "/transport", Deps: []string{module + "/cluster"}},
		{ImportPath: module + "/transport", Deps: []string{module + "/cmd/holdfast"}},
	} {
		if err := checkImports([]listedPackage{broken}, importRules()); err == nil {
			t.Errorf("checkImports(%s with %v) = nil, want an error", broken.ImportPath, broken.Deps)
		}
	}
}

func TestPackageDocs(t *testing.T) {
	for _, p := range listPackages(t) {
		want := "Package " + p.Name + " "
		if p.Name == "main" {
			want = "Command " + filepath.Base(p.ImportPath) + " "
		}
		if !strings.HasPrefix(p.Doc, want) {
			t.Errorf("doc of %s = %q, want a sentence that begins %q", p.ImportPath, p.Doc, want)
		}
	}
}

// A new folder at the top is a decision about the shape of the project.
func TestTopLevelFolders(t *testing.T) {
	want := []string{"actor", "cluster", "cmd", "deploy", "docs", "helm", "internal", "objects", "placement", "transport"}
	cmd := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list -m: %v", err)
	}
	root := strings.TrimSpace(string(out))
	entries, err := os.ReadDir(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		name := entry.Name()
		leftBehind := name == "bin" || name == "holdfast-data" // see .gitignore
		if entry.IsDir() && !strings.HasPrefix(name, ".") && !leftBehind && !slices.Contains(want, name) {
			t.Errorf("top-level folder %s is not one of %v", name, want)
		}
	}
}
