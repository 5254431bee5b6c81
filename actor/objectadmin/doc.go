// Package objectadmin lets operators inspect, restore and delete the objects that a node owns. It is not
// a stable API.
//
// Its operations run no code of the class, so they also work for an object that cannot start. They read
// the state store, and write under a [host.WriteLock].
package objectadmin
