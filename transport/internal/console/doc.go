// Package console serves the files of the web console. It is not a stable API.
//
// The console is plain ES modules and CSS, without a build step. The files are the same for every
// cluster and need no authentication. All data comes from the admin API, which the scripts call with
// the operator's token. DESIGN.md explains the login and the structure of the scripts.
package console
