// Package devserver implements 'holdfast dev'. It builds a JavaScript project, runs it on one
// in-process node or on a cluster of child processes, and reloads it when a source file changes.
package devserver
