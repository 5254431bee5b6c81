// Package js runs JavaScript classes written for Cloudflare Durable Objects, and the Workers in
// front of them, with the guarantees of package actor. It is not a stable API.
//
//	runtime := js.New(js.Config{})
//	script, err := runtime.Load(ctx, bundle, js.LoadOptions{})
//	classes := script.Classes() // for the node's configuration
//
// A [Script] is an evaluated bundle. Its objects share a pool of VMs, and its Worker has a separate
// pool. An API that Holdfast lacks throws an error that names it. DESIGN.md explains how promises
// map to the input and output gates.
//
// VMs limit the damage from endless loops, memory leaks and deep recursion in scripts. They are not
// a security boundary: scripts run in the node's process.
package js
