// Package typescript generates TypeScript declarations for the public methods and the channels of Go
// classes. It finds the types by reflection, and describes the JSON that encoding/json writes or reads for them.
package typescript
