package js

import (
	"flag"
	"os"
	"testing"

	"github.com/evanw/esbuild/pkg/api"
)

var update = flag.Bool("update", false, "regenerate client.js from client.ts")

func TestModuleMatchesSource(t *testing.T) {
	source, err := os.ReadFile("client.ts")
	if err != nil {
		t.Fatal(err)
	}
	result := api.Transform(string(source), api.TransformOptions{
		Loader: api.LoaderTS, Target: api.ES2022, Sourcefile: "client.ts",
		Banner: "// Code generated from client.ts by `go test ./transport/client/js -update`. DO NOT EDIT.",
	})
	for _, m := range append(result.Errors, result.Warnings...) {
		t.Fatalf("client.ts:%d: %s", m.Location.Line, m.Text)
	}
	if *update {
		if err := os.WriteFile("client.js", result.Code, 0o644); err != nil {
			t.Fatal(err)
		}
	} else if Module() != string(result.Code) {
		t.Error("client.js was not generated from this client.ts; run go test ./transport/client/js -update")
	}
}
