// Package actortest runs durable objects in memory, for testing classes. It uses no network and no
// files, so tests can run in virtual time with [testing/synctest].
//
// [NewObject] is enough for most tests: it starts a single object that the test can call, evict,
// crash and inspect. [NewNode] is for tests that address several objects.
package actortest
