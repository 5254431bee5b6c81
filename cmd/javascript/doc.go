// Package javascript lets a program run projects of JavaScript: classes and a Worker as they
// were written for Cloudflare, on its nodes.
//
//	func main() { cmd.Main(cmd.Program{Classes: classes, Extend: script.Extend}) }
//
// The program gets the commands 'build' and 'dev', and its nodes the flag --script. All
// that is JavaScript is below this package: a program without it does not carry the engine.
//
// A node runs the bundle that a file has, and follows the file: a new version is one that
// is written there, by 'build', a ConfigMap or whatever brings files to machines. Nodes of
// a cluster may change at different moments.
package javascript
