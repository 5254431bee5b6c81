// Package js holds the TypeScript client, which is also the npm package @holdfast-dev/client. Its
// Go API is not stable.
//
// client.ts is the source. client.js is generated from it and committed, so that building a node
// needs only Go. A test fails if the two differ.
package js
