package main

import (
	"io"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/objects/demos/arena/game"
)

func TestPageHasCurrentTypes(t *testing.T) {
	const generate = "types --output game/web/api.d.ts"
	streams := cmd.IOStreams{LookupEnv: func(string) (string, bool) { return "", false }, Stdout: io.Discard, Stderr: t.Output()}
	if cmd.Run(t.Context(), cmd.Program{Classes: game.Classes()}, strings.Fields(generate+" --check"), streams) != 0 {
		t.Errorf("the page's types are out of date; run: go run . %s", generate)
	}
}
