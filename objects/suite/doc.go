// Package suite is the conformance suite of the built-in classes. It is not a stable API.
//
// The suite checks routes, responses, socket messages and expiry over HTTP and WebSockets. It
// imports no other package of this module, so a [Target] can be a single node, a simulated cluster
// or real processes, with classes in Go or TypeScript.
//
//	suite.Run(t, suite.Target{URL: func() string { return server.URL }})
//
// A synctest bubble does not allow subtests. To use virtual time, run each of [Cases] in its own
// bubble.
package suite
