// Package inspect implements the admin operations that show and change the data of objects. It is
// not a stable API.
//
// An operation on one object runs on the object's owner, which reads a snapshot of its state store and
// then proves its ownership. A list of objects is merged from the owners of all shards. Integrity
// checks run on the local replicas. No operation runs the code of a class in order to read.
package inspect
