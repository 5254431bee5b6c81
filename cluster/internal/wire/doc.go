// Package wire encodes and decodes the protocol of package raftnet: the connection hello, frames,
// messages and responses.
//
// A frame names the group, the destination replica and the sender's replica number. The rest of the
// sender's identity comes from the hello.
package wire
