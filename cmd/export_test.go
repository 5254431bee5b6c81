package cmd

// NewRootCommand is exported for external tests, which can import cmd/javascript without a cycle.
var NewRootCommand = newRootCommand
