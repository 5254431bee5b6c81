package problem

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
)

// Every error that can reach a client must be in the table.
func TestEverySentinelHasARow(t *testing.T) {
	inTable := make(map[string]bool)
	tree, err := parser.ParseFile(token.NewFileSet(), "table.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(tree, func(n ast.Node) bool {
		pair, ok := n.(*ast.KeyValueExpr)
		if !ok {
			return true
		}
		if key, ok := pair.Key.(*ast.Ident); ok && key.Name == "err" {
			switch value := pair.Value.(type) {
			case *ast.Ident:
				inTable["problem."+value.Name] = true
			case *ast.SelectorExpr:
				inTable["actor."+value.Sel.Name] = true
			}
		}
		return true
	})
	without := map[string]string{
		"problem.ErrMessageTooLarge": "closes a socket",
		"problem.ErrNotText":         "closes a socket",
		"problem.ErrProtocol":        "closes a socket",
		"problem.ErrPeer":            "internal error",
		"problem.ErrNoUpgrade":       "a bug in the class",
		"problem.ErrNotOpened":       "a bug in the class",
		"actor.ErrCallerLeft":        "the client is gone",
	}
	for _, name := range append(sentinels(t, "errors.go", "problem", ""),
		sentinels(t, "../../actor/errors.go", "actor", "Errors returned to the caller of an object")...) {
		if _, none := without[name]; none == inTable[name] {
			t.Errorf("%s has a row: %t; is exempt: %t", name, inTable[name], none)
		}
	}
}

// sentinels returns the errors that a file declares in groups whose comment has the given prefix.
func sentinels(t *testing.T, file, pkg, comment string) (names []string) {
	t.Helper()
	tree, err := parser.ParseFile(token.NewFileSet(), filepath.FromSlash(file), nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	for _, decl := range tree.Decls {
		group, ok := decl.(*ast.GenDecl)
		if !ok || group.Tok != token.VAR || !strings.HasPrefix(group.Doc.Text(), comment) {
			continue
		}
		for _, spec := range group.Specs {
			for _, name := range spec.(*ast.ValueSpec).Names { //nolint:forcetypeassert // a var declaration has no other kind
				names = append(names, pkg+"."+name.Name)
			}
		}
	}
	if len(names) == 0 {
		t.Fatalf("%s: %v", file, fs.ErrNotExist)
	}
	return names
}

func TestWireRoundTrip(t *testing.T) {
	for _, part := range tables() {
		for _, r := range part() {
			if !r.forwarded || r.err == nil {
				continue
			}
			h := make(http.Header)
			SetHeader(h, r.err)
			if got := FromHeader(h); h.Get(HeaderError) != r.code || !errors.Is(got, r.err) {
				t.Errorf("%v is encoded as %v and decoded as %v", r.err, h, got)
			}
		}
	}
	for code, want := range map[string]error{"a code of a later version": actor.ErrOutcomeUnknown, "internal": ErrPeer} {
		if got := FromHeader(http.Header{HeaderError: {code}}); !errors.Is(got, want) {
			t.Errorf("%q is read as %v, want %v", code, got, want)
		}
	}
}

func TestAbortReasonRoundTrip(t *testing.T) {
	sent, h := fmt.Errorf("%w: %s", actor.ErrAborted, "zu spät\n"), http.Header{}
	SetHeader(h, sent)
	if got := FromHeader(h); !errors.Is(got, actor.ErrAborted) || got.Error() != sent.Error() {
		t.Errorf("FromHeader = %q, want %q", got, sent)
	}
}
