// Package devscript implements 'holdfast dev' for JavaScript. It builds a project, runs it on one
// in-process node or on a cluster of child processes, and reloads it when a source file changes.
package devscript
