// Command newmodule serves the classes of this module. Run "newmodule --help" for usage.
package main

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/javascript"
)

func main() {
	// Extend adds JavaScript support: deploy and related commands. Omit it for a smaller binary.
	cmd.Main(cmd.Program{Name: "newmodule", Classes: classes(), Extend: javascript.Extend})
}

// classes maps the class names used in URLs to their implementations.
func classes() map[string]actor.Class {
	return map[string]actor.Class{
		"Visits": actor.ClassOf(NewVisits, actor.Method("visit", (*Visits).Visit)),
	}
}
