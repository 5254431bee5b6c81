// Command holdfast-chaos injects faults into a cluster under load and checks that its guarantees
// hold.
package main

import (
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/chaos"
	"github.com/holdfast-dev/holdfast/objects"
)

func main() { chaos.Main(chaos.Program{Program: cmd.Program{Classes: objects.Classes()}}) }
