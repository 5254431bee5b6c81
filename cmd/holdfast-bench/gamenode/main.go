// Command gamenode is the node that `holdfast-bench rooms` measures. It has the room of the game
// loop guide, and can run JavaScript.
package main

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/javascript"
	"github.com/holdfast-dev/holdfast/docs/examples/gameloop"
)

func main() {
	cmd.Main(cmd.Program{Name: "gamenode", Classes: map[string]actor.Class{"GoRoom": gameloop.Class()}, Extend: javascript.Extend})
}
