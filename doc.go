// Package holdfast embeds a Holdfast node in a Go program.
//
// Holdfast runs durable objects: small, named, stateful servers. Each object has at most one active
// instance in the cluster and handles one event at a time. Its writes are acknowledged only after
// a quorum of replicas has stored them.
//
// Write classes with package [github.com/holdfast-dev/holdfast/actor], and serve them with [Start]:
//
//	node, err := holdfast.Start(ctx, holdfast.Config{
//		Classes:  map[string]actor.Class{"Quiz": quiz.Class()},
//		HTTPAddr: "127.0.0.1:8080",
//	})
//	if err != nil { ... }
//	defer node.Close()
//
// HTTP and WebSocket clients reach an object at /objects/{class}/{name}/..., and the embedding
// program reaches it through [Node.Object].
//
// A program that only runs a node can call [github.com/holdfast-dev/holdfast/cmd.Main] instead,
// which adds flags, signal handling and the admin commands. Package
// [github.com/holdfast-dev/holdfast/cluster/clustertest] runs whole clusters in tests.
package holdfast
