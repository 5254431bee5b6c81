package js

import _ "embed" // client.js

//go:embed client.js
var module string

// Module returns the client as an ES module.
func Module() string { return module }
