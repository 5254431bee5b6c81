package main

import (
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/objects"
)

// release is set in release builds with -ldflags '-X main.release=v1.2.3'.
var release string //nolint:gochecknoglobals // set only by the linker

func main() {
	cmd.Main(cmd.Program{Classes: objects.Classes(), Version: release, Extend: extend})
}
