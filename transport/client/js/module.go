package js

import _ "embed" // client.js and client.ts

//go:embed client.js
var module string

// Module returns the client as an ES module.
func Module() string { return module }

//go:embed client.ts
var source string

// Source returns the TypeScript source of [Module].
func Source() string { return source }
