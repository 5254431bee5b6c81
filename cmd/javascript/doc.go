// Package javascript adds Cloudflare-style JavaScript projects to a program built with package cmd:
//
//	func main() { cmd.Main(cmd.Program{Classes: classes, Extend: javascript.Extend}) }
//
// The program gets the commands build, dev, deploy, versions, rollback, secret and tail. Its nodes run
// the projects that are deployed to the cluster, or the bundle file given with --script. A program that
// does not import this package does not link the JavaScript engine.
package javascript
