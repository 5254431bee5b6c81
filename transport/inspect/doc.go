// Package inspect implements the admin operations on objects' SQL databases. It is not a stable
// API.
//
// Table listings, read-only queries, exports and imports run on the object's owner. Integrity
// checks run on the local replicas. See actor/sqlite/DESIGN.md.
package inspect
