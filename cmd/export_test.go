package cmd

// NewRootCommand is exported for external tests, which can import cmd/script without a cycle.
var NewRootCommand = newRootCommand
