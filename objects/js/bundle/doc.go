// Package bundle defines the format in which a JavaScript project is deployed to nodes. It is not a
// stable API.
//
// A [Bundle] holds a project's code, bindings and static files, but not its secrets. It is
// identified by its content hash ([Bundle.Hash]). [Bundle.Pack] serializes it for storage and
// transfer, and [Open] parses the result within fixed size limits.
package bundle
