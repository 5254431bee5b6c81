// Command arena serves the game. Run it with --help for usage.
package main

import (
	"net/http"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/objects/demos/arena/game"
)

func main() {
	cmd.Main(cmd.Program{Name: "newmodule", Classes: game.Classes(), Auth: "guests", Rules: game.Rules, Routes: routes})
}

func routes(_ *holdfast.Node, mux *http.ServeMux) {
	mux.Handle("GET /", http.FileServerFS(game.Web()))
}
