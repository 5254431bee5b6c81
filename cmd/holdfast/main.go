package main

import (
	_ "golang.org/x/crypto/x509roots/fallback" // CA roots for systems that have none, such as the container image

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/objects"
)

// release is set in release builds with -ldflags '-X main.release=v1.2.3'.
var release string //nolint:gochecknoglobals // set only by the linker

func main() {
	cmd.Main(cmd.Program{Classes: objects.Classes(), Version: release, Extend: extend})
}
