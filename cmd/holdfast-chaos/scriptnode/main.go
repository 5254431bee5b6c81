// Command scriptnode is a node with only JavaScript classes, for `make chaos-js`.
package main

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/javascript"
)

func main() {
	cmd.Main(cmd.Program{Name: "scriptnode", Classes: map[string]actor.Class{}, Extend: javascript.Extend})
}
