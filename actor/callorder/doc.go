// Package callorder keeps the calls of one object to another in order. The caller's side numbers
// them ([Sequence]), the number travels with the call ([Place]), and the callee's side admits
// them in that order ([Table]), whichever way they came.
package callorder
