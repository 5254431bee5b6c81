// Command gamenode is the node that `holdfast-bench rooms` measures. It has the room of the game
// loop guide and a class that saturates replication, and can run JavaScript.
package main

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/javascript"
	"github.com/holdfast-dev/holdfast/docs/examples/gameloop"
)

func main() {
	classes := map[string]actor.Class{"GoRoom": gameloop.Class(), "Writer": {New: newWriter}}
	cmd.Main(cmd.Program{Name: "gamenode", Classes: classes, Extend: javascript.Extend})
}
