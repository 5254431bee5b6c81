// Package deployments decides which JavaScript code a node runs, and switches it without a restart.
//
// A [ScriptHost] runs bundles on one node. It is driven by a [Controller], which follows the projects
// deployed to the cluster, or by a [FileWatcher], which follows one bundle file. DESIGN.md describes
// the deployment protocol and the encryption of secrets.
package deployments
