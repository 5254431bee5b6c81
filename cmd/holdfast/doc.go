// Command holdfast runs a node that serves the classes of package objects over HTTP and
// WebSockets. It also provides the commands for operating a cluster.
//
// Run `holdfast --help` for the flags; each has an environment variable too.
package main
