// Package web is the web API that programs for Cloudflare Workers expect: Request, Response, fetch, URL, streams, timers, crypto
// and what belongs to them, for a VM of package engine.
//
// Its larger half is JavaScript, the files of folder prelude; doing what is slow or impossible there is the smaller half, in Go.
// Compile makes bytecode of it once per process, Prelude.Install gives it to a VM before any program runs there. Parts that few
// programs need, such as streams, are compiled and loaded at the first use of one of their globals.
//
// The package knows no objects. Whatever must wait for the world outside goes through a Host, which knows whose turn it is.
package web
