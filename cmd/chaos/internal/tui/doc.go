// Package tui displays the progress of a chaos run, full screen or as log lines.
package tui
