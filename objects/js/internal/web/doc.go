// Package web implements the web APIs of Cloudflare Workers for an [engine.VM]: Request, Response,
// fetch, URL, streams, timers, crypto and others.
//
// Most of the implementation is JavaScript, in the prelude directory. Go host functions do the I/O
// and the work that is slow in JavaScript. [Compile] compiles the prelude once per process, and
// [Prelude.Install] loads it into a VM before user code runs. Rarely used APIs are loaded on first
// use.
//
// The package is independent of durable objects. It registers every asynchronous operation with a
// [Host], which attributes it to an object. See DESIGN.md.
package web
