// Package cmd provides Holdfast's command line: flags, environment variables, signal handling and
// the admin commands. To build a server with your own classes:
//
//	func main() { cmd.Main(cmd.Program{Name: "quiz", Classes: classes}) }
//
// To embed a node in a program that has its own command line, use package holdfast instead.
package cmd
