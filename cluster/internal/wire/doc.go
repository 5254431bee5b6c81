// Package wire has the forms of what nodes say to each other about Raft groups: the hello of
// a connection, frames, messages, which may need several of them, and answers.
//
// A frame names a group, the replica that it is for, and the number of the one that sent it;
// all else about the sender is in the hello.
package wire
