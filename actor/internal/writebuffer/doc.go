// Package writebuffer holds an object's uncommitted writes, so that the object can read them before
// they reach the state store.
//
// Writes accumulate in the open batch. [Buffer.Seal] closes that batch for replication and opens
// the next. [Buffer.Confirm] drops sealed batches once they have committed.
package writebuffer
