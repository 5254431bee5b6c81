// Package wire is the connection between a gateway's node and the owner of objects: who says
// hello how, the forms of messages, and how they share a connection in pieces, so that a large
// one does not keep small ones of other objects waiting.
package wire
