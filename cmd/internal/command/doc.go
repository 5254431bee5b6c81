// Package command holds the I/O streams, usage errors and output formats shared by all commands.
package command
