package cmd_test

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/javascript"
)

func silent() cmd.IOStreams { return cmd.IOStreams{Stdout: io.Discard, Stderr: io.Discard} }

// The operations guide lists every command and shard state.
func TestOperatingGuide(t *testing.T) {
	text, err := os.ReadFile("../docs/operations/operating.md")
	if err != nil {
		t.Fatal(err)
	}
	var words []string
	for _, command := range cmd.NewRootCommand(silent(), cmd.Program{Name: "holdfast"}).Commands() {
		if command.Name() != "serve" {
			words = append(words, "`holdfast "+command.Use)
		}
	}
	for _, c := range cluster.Conditions() {
		words = append(words, "| `"+string(c)+"` |")
	}
	for _, word := range words {
		if !strings.Contains(string(text), word) {
			t.Errorf("docs/operations/operating.md does not have %q", word)
		}
	}
}

// Every holdfast command shown in the documentation has valid flags and arguments.
func TestCommandsInPages(t *testing.T) {
	pages, err := filepath.Glob("../docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	line := regexp.MustCompile(`(?m)^(?:    |\$ )(?:.* /)?holdfast ((?:.*\\\n)*.*)$`)
	word := regexp.MustCompile(`'[^']*'|\S+`)
	seen := 0
	for _, page := range append(pages, "../README.md", "../deploy/README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range line.FindAllStringSubmatch(string(text), -1) {
			seen++
			root := cmd.NewRootCommand(silent(), cmd.Program{Name: "holdfast", Extend: javascript.Extend})
			own, _, _ := strings.Cut(strings.TrimSuffix(match[1], " &"), " < ") // drop shell syntax
			own, _, _ = strings.Cut(own, " > ")
			own, _, _ = strings.Cut(own, " | ")
			command, args, err := root.Find(word.FindAllString(strings.ReplaceAll(own, "\\\n", ""), -1))
			if err == nil {
				err = command.ParseFlags(args)
			}
			if err == nil {
				err = command.ValidateArgs(command.Flags().Args())
			}
			if err != nil {
				t.Errorf("%s has 'holdfast %s': %v", page, match[1], err)
			}
		}
	}
	if seen < 10 {
		t.Errorf("found only %d commands: the pattern no longer matches the pages", seen)
	}
}
